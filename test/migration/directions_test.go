package migration

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/test/internal/backdate"
	"github.com/belfry-io/belfry/transfer"
)

var ticks = flag.Int("jobs", 100, "number of plain jobs that fire every second in TestRelease_Directions")

// startStore starts a server, and returns a function that opens a connection to it.
func startStore(t *testing.T, kind string) func() core.Store {
	t.Helper()
	open := func(url string) core.Store {
		store, err := all.Openers().Open(t.Context(), url)
		must(t, err)
		t.Cleanup(func() { _ = store.Close() })
		return store
	}
	var url string
	switch kind {
	case "redis":
		url = proctest.StartRedis(t).URL("")
	case "etcd":
		url = etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL("")
	default:
		url = "raft://" + proctest.QuietAddr(t)
		open(url + "?dir=" + t.TempDir())
	}
	return func() core.Store { return open(url) }
}

// putBackdated stores the jobs, so that their schedules begin at the ledger's first fire time
// even if that time passes during the write.
func putBackdated(t *testing.T, l *ledger, store core.Store) {
	t.Helper()
	c, err := backdate.Client(store)
	must(t, err)
	jobs := slices.DeleteFunc(l.jobs(), func(j core.Job) bool { return j.EveryPod != "" })
	waitfor.Success(t, "the jobs are stored", func() error { return c.Put(t.Context(), jobs...) })
}

// TestRelease_Directions moves a running workload in all six directions between the real backends. It
// reports the worst lateness of a short job as a figure.
func TestRelease_Directions(t *testing.T) {
	kinds := []string{"redis", "etcd", "raft"}
	for i, a := range kinds {
		b := kinds[(i+1)%len(kinds)]
		t.Run(a+" and "+b, func(t *testing.T) {
			connect := []func() core.Store{startStore(t, a), startStore(t, b)}
			l := newLedger(*ticks, 9*time.Second)
			l.reported = map[string]time.Time{}
			l.sessionTTL = waitfor.Limit // the ledger allows no reruns, so a stalled pod must keep its session
			putBackdated(t, l, connect[0]())
			fleets := []*fleet{startFleet(t, l, a, false, connect[0]), startFleet(t, l, b, true, connect[1])}
			waitfor.Condition(t, "the jobs are running", func() (running bool) {
				second := core.Trigger{Job: "up", Fire: l.from.Add(time.Second).UTC()}
				l.locked(func() { running = len(l.done[second.String()]) > 0 })
				return running
			})
			for from, name := range []string{a + " to " + b, b + " to " + a} {
				to := 1 - from
				l.locked(func() { l.worst = 0 })
				began := time.Now()
				_, err := transfer.Migrate(t.Context(), connect[from](), connect[to](), core.MigrateOptions{})
				must(t, err)
				l.locked(func() {
					timing.Reportf(t, "%s: took %v; worst lateness of a short job: %v", name, time.Since(began), l.worst)
				})
				must(t, l.check(waitfor.Limit))
				checkMoved(t, l, fleets[from], fleets[to])
			}
		})
	}
}
