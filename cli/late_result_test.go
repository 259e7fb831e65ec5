package cli

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// startPartitionedPod starts a pod that is partitioned during its first run. That run's handler returns
// result, and later runs succeed. The returned switch controls the partition.
func (f *virtualFleet) startPartitionedPod(result error) *atomic.Bool {
	f.t.Helper()
	down := new(atomic.Bool)
	store := faultstore.Wrap(f.store.Connect(), faultstore.Rule{
		Methods: faultstore.Apply | faultstore.OpenSession | faultstore.RenewSession,
		While:   down,
		Refuse:  errors.New("no route to host"),
	})
	pod, err := core.New(store, &core.Options{Name: "first", OnEvent: func(core.Event) {}})
	if err != nil {
		f.t.Fatal(err)
	}
	var hasRun atomic.Bool
	pod.Handle("work", func(context.Context, core.Run) error {
		if hasRun.Swap(true) {
			return nil
		}
		down.Store(true)
		return result
	})
	done := make(chan error, 1)
	go func() { done <- pod.Run(f.t.Context()) }()
	f.t.Cleanup(func() {
		down.Store(false)
		if err := <-done; err != nil {
			f.t.Error(err)
		}
	})
	return down
}

// A run is listed as lost until its pod reports a result, also after it has left the job's history.
func TestLateResultReplacesTheLostIncident(t *testing.T) {
	const fire = "2000-01-01T00:00:10Z"
	for _, c := range []struct {
		name       string
		result     error
		reconnects bool
		want       []string
	}{
		{name: "late success", reconnects: true, want: []string{"!lost"}},
		{name: "late failure", result: errors.New("disk full"), reconnects: true, want: []string{"disk full", "!lost"}},
		{name: "no result", want: []string{"lost"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			withFleet(t, 0, nil, func(f *virtualFleet) {
				displaceHistory := func() {
					for range 3 {
						f.run(0, "job run a")
						time.Sleep(5 * time.Second)
					}
				}
				down := f.startPartitionedPod(c.result)
				f.run(0, "job add a --handler work --at "+fire+" --keep 2")
				time.Sleep(10 * time.Second)
				_, stop := clitest.StartPod(f.t, f.store, "second", noWork)
				f.t.Cleanup(stop)
				time.Sleep(time.Minute)
				f.run(0, "runs --failed", "lost")

				down.Store(!c.reconnects)
				time.Sleep(time.Minute)
				f.run(0, "runs", c.want...)
				f.run(0, "runs --failed", c.want...)

				displaceHistory()
				f.run(0, "runs a --failed", c.want...)
				f.run(0, "why a "+fire, c.want...)
				if c.reconnects {
					return
				}

				// A new job with the same ID has counted no lost run, which must not hide the incident.
				f.run(0, "job delete a")
				f.run(0, "runs --failed", "lost")
				f.run(0, "job add a --handler work --schedule manual --keep 2")
				displaceHistory()
				f.run(0, "runs --failed", "lost")
			})
		})
	}
}
