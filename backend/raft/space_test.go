package raft

import (
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestSpaceOf(t *testing.T) {
	const gib = 1 << 30
	disk := func(size, free int64) Status {
		return Status{DiskSize: size * gib, DiskFree: free * gib, LogLimit: 64 << 20}
	}
	for name, tc := range map[string]struct {
		members []Status
		want    core.Space
	}{
		"unreachable members": {[]Status{{}, {}}, core.Space{}},
		"least free space":    {[]Status{disk(50, 40), {}, disk(500, 20)}, core.Space{Used: 480 * gib, Limit: 500 * gib}},
		"one low disk":        {[]Status{disk(100, 9), disk(10, 8)}, core.Space{Used: 2 * gib, Limit: 10 * gib, Low: true}},
	} {
		if got := spaceOf(tc.members); got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestTighter(t *testing.T) {
	ascending := []core.Space{{}, memorySpace(0, 1000), memorySpace(0, 100), memorySpace(800, 1000), memorySpace(200, 100)}
	for i, tight := range ascending {
		for _, loose := range ascending[:i] {
			if tighter(tight, loose) != tight || tighter(loose, tight) != tight {
				t.Errorf("%+v is not tighter than %+v", tight, loose)
			}
		}
	}
}
