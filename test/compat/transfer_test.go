package compat_test

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// notTransferred lists the fields that a restore or a migration does not preserve: a record's
// version, and the pod's name in a successful outcome.
var notTransferred = []string{"version", "recent[0].pod"}

// expectTransferred is like expectViews, but for the result of a restore or a migration. The audit log
// must have exactly one new entry, which records the given operation.
func (x *scenario) expectTransferred(bin string, o *operations, did string) {
	x.t.Helper()
	entries, _ := o.views["audit"].([]any)
	o.views["audit"] = append([]any{map[string]any{"kind": core.AuditBackend, "did": did}}, entries...)
	x.expectViews(bin, o, notTransferred...)
}

// testBackup checks that the current version restores everything in a backup of the release.
func testBackup(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	o, p := x.storeOperations(released)
	stop(p)
	x.do(released, "backup DIR/belfry.backup")

	restored := x.on(redisStore(t))
	restored.do(current, "restore DIR/belfry.backup")
	restored.expectTransferred(current, o, "restored")
	restored.useOperations(current, o)
}

func migrateLine(from, to store) string {
	return "migrate --yes --allow-unserved --from " + from.client + " --to " + to.client
}

// interruptMigration stores operations with the release, starts a migration, and kills the command
// once it has sealed some records. A run in progress keeps the migration from finishing until then.
func (x *scenario) interruptMigration(released string, to store) *operations {
	x.t.Helper()
	o, p := x.storeOperations(released)
	stop(p)
	p = startServing(x.t, released, x.s, "runner")
	x.do(released, "task enqueue --id running -- sh DIR/program hold")
	o.executions["exec~running"] = 1
	x.expect(o.executions)

	migrator := proctest.NewProcess(x.t, "belfry migrate")
	x.check(migrator.Begin(exec.Command(released, withoutTimeout(words(migrateLine(x.s, to)))...)))
	x.t.Cleanup(migrator.Kill)
	source := x.open()
	waitfor.Condition(x.t, "the release has sealed a job and a task", func() bool {
		if !migrator.Running() {
			x.t.Fatal("the migration has ended although a run is in progress")
		}
		return x.sealed(source, "billing/report") && x.sealed(source, "exec~queued")
	})
	migrator.Kill()

	x.unblock()
	x.pending(released, 0, "exec~running")
	stop(p)
	return o
}

// sealed reports whether a job's record has a seal in format 2.
func (x *scenario) sealed(s core.Store, id string) bool {
	x.t.Helper()
	records, err := s.List(x.t.Context(), core.ListQuery{Limit: core.MaxBatch})
	x.check(err)
	for _, r := range records {
		if strings.HasSuffix(r.Key, id) && bytes.HasPrefix(r.State, []byte(`{"f":2,"moved":`)) {
			return true
		}
	}
	return false
}

// testResumedMigration returns a check that the current version finishes a migration that the release
// began, and that the old store refuses changes afterwards.
func testResumedMigration(commit string) check {
	return func(t *testing.T, released, current string) {
		from := newScenario(t, redisStore(t))
		to := from.on(redisStore(t))
		o := from.interruptMigration(released, to.s)

		if action := from.field(current, migrateLine(from.s, to.s), "action"); action != core.MigrateResume {
			t.Errorf("the action of the second migration is %v, want %s", action, core.MigrateResume)
		}
		for _, bin := range readers(commit, released, current) {
			if a := call(t, bin, from.dir, from.s.client, "job pause billing/report"); a.code != 1 || !strings.Contains(a.errors, "moved") {
				t.Errorf("a change in the old store: %+v", a)
			}
		}
		to.expectTransferred(current, o, "migrated")
		to.useOperations(current, o)
	}
}

// testAbandonedMigration checks that the current version recovers the records that the release has
// sealed.
func testAbandonedMigration(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	o := x.interruptMigration(released, redisStore(t))
	x.do(current, "migrate --abandon --yes")
	x.expectTransferred(current, o, "abandoned")
	x.useOperations(current, o)
}
