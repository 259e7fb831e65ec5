package migration

import (
	"flag"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/transfer"
)

var ticks = flag.Int("jobs", 1000, "number of plain jobs that fire every second in TestDirections")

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

// TestDirections moves a running workload in all six directions between the real backends. With -v, it
// prints the worst lateness of a short job, which is a benchmark figure and not a pass condition.
func TestDirections(t *testing.T) {
	kinds := []string{"redis", "etcd", "raft"}
	for i, a := range kinds {
		b := kinds[(i+1)%len(kinds)]
		t.Run(a+" and "+b, func(t *testing.T) {
			connect := []func() core.Store{startStore(t, a), startStore(t, b)}
			l := newLedger(*ticks, 9*time.Second)
			l.reported = map[string]time.Time{}
			l.from = l.from.Add(3 * time.Second) // all jobs must be stored before their first fire time, also on a busy machine
			fleets := []*fleet{startFleet(t, l, a, false, connect[0]), startFleet(t, l, b, true, connect[1])}
			time.Sleep(time.Until(l.from) + 1500*time.Millisecond)
			for from, name := range []string{a + " to " + b, b + " to " + a} {
				to := 1 - from
				l.locked(func() { l.worst = 0 })
				began := time.Now()
				_, err := transfer.Migrate(t.Context(), connect[from](), connect[to](), core.MigrateOptions{})
				must(t, err)
				l.locked(func() { t.Logf("%s: took %v; worst lateness of a short job: %v", name, time.Since(began), l.worst) })
				must(t, l.check(time.Minute))
				checkMoved(t, l, fleets[from], fleets[to])
			}
		})
	}
}
