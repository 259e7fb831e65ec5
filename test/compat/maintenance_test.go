package compat_test

import (
	"strings"
	"testing"
)

// testUnknownMaintenance checks that a hold names a pod of the release, and that the release works
// with a store that has a hold, a token and audit entries.
func testUnknownMaintenance(t *testing.T, released, current string) {
	s := redisStore(t)
	startServing(t, released, s, "ancient")
	must(t, current, s, "job add tick --every 1s --handler log")
	must(t, current, s, "token create ci --role viewer")
	for line, code := range map[string]int{"maintenance hold --reason x": 0, "maintenance hold --reason x --drain": 1, "maintenance cordon ancient --drain": 1} {
		if r := call(t, current, t.TempDir(), s.client, line); r.code != code || !strings.Contains(r.out, "too old to obey") {
			t.Errorf("%+v", r)
		}
	}
	if jobs := list(t, released, s, "job list"); len(jobs) != 1 {
		t.Errorf("the release lists %v", jobs)
	}
	must(t, released, s, "job delete tick")
}
