package compat_test

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// testUnknownMigration checks that a pod of the release prevents a migration, that the jobs of the
// release move, and that the release refuses the old store afterwards but can use the new one.
func testUnknownMigration(t *testing.T, released, current string) {
	from, to := redisStore(t), redisStore(t)
	must(t, released, from, "job add tick --every 1s --handler log")
	migrate := "migrate --yes --allow-unserved --from " + from.client + " --to " + to.client
	pod := startServing(t, released, from, "ancient")
	if r := call(t, current, t.TempDir(), from.client, migrate); r.code != 1 || !strings.Contains(r.out, "does not support migration: ancient") {
		t.Fatalf("a migration with a pod of the release: %+v", r)
	}
	stop(pod)
	waitfor.Condition(t, "the migration succeeds", func() bool { return call(t, current, t.TempDir(), from.client, migrate).code == 0 })
	for _, line := range []string{"job add late --every 1s --handler log", "job pause tick", "job delete tick"} {
		if r := call(t, released, t.TempDir(), from.client, line); r.code == 0 {
			t.Errorf("the release has changed the old store with %q", line)
		}
	}
	must(t, released, to, "job pause tick")
	checkBalanced(t, list(t, released, to, "job list")[0])
}
