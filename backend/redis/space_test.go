package redis

import (
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestSpaceOf(t *testing.T) {
	server := func(used, maxmemory string) serverInfo {
		return serverInfo{info: map[string]string{"used_memory": used, "maxmemory": maxmemory, "total_system_memory": "1000"}}
	}
	for name, tc := range map[string]struct {
		servers []serverInfo
		want    core.Space
	}{
		"below the threshold": {[]serverInfo{server("79", "100")}, core.Space{Used: 79, Limit: 100}},
		"at the threshold":    {[]serverInfo{server("80", "100")}, core.Space{Used: 80, Limit: 100, Low: true}},
		"above the limit":     {[]serverInfo{server("120", "100")}, core.Space{Used: 120, Limit: 120, Low: true}},
		"no maxmemory":        {[]serverInfo{server("80", "0")}, core.Space{Used: 80, Limit: 1000}},
		"INFO not allowed":    {[]serverInfo{{}}, core.Space{}},
		"one full primary":    {[]serverInfo{server("10", "100"), server("95", "100")}, core.Space{Used: 105, Limit: 115, Low: true}},
	} {
		if got := spaceOf(tc.servers); got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}
