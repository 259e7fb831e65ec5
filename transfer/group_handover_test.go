package transfer_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// A serialStore accepts one write in 200 ms, so that the batches of a migration move one by one.
type serialStore struct {
	core.Store

	writing chan struct{} // a mutex would stop the simulated time
}

func (s serialStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	s.writing <- struct{}{}
	<-time.After(200 * time.Millisecond)
	<-s.writing
	return s.Store.Apply(ctx, ops)
}

// A groupLog records the handler calls of one group on all sites.
type groupLog struct {
	mu            sync.Mutex
	started       []string
	running, peak int
}

func (l *groupLog) handle(_ context.Context, run core.Run) error {
	l.mu.Lock()
	l.started = append(l.started, run.Job)
	l.running++
	l.peak = max(l.peak, l.running)
	l.mu.Unlock()

	<-time.After(50 * time.Millisecond)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
	return nil
}

// The source's pod always has a next task for its slots (R53), and the backlog moves in several
// batches. A slot that still passed from task to task would skip the tasks that have moved.
func TestHeavy_BusyGroupKeepsItsLimitAndOrderInAMigration(t *testing.T) {
	for name, task := range map[string]core.Task{
		"ordered":    {Handler: "logged", Group: "g", GroupLimit: 1, Ordered: true},
		"limit of 3": {Handler: "logged", Group: "g", GroupLimit: 3},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var log groupLog
				p := pair{newSite(t, core.Options{}), newSite(t, core.Options{Standby: true})}
				var want []string
				for i := range 1500 {
					task.ID = fmt.Sprint(i%10, "-", i) // batches follow the order of the IDs
					enqueued, err := p[0].Enqueue(t.Context(), task)
					must(t, err)
					want = append(want, enqueued.Job)
				}
				for _, site := range p {
					site.Handle("logged", log.handle)
					site.start()
				}

				source := serialStore{Store: p[0].store, writing: make(chan struct{}, 1)}
				_, err := transfer.Migrate(t.Context(), source, p[1].store, core.MigrateOptions{})
				must(t, err)
				p[0].stop()
				time.Sleep(2 * time.Minute)
				p[1].stop()

				if log.peak != task.GroupLimit {
					t.Errorf("up to %d handlers ran at once, want %d", log.peak, task.GroupLimit)
				}
				if !task.Ordered {
					slices.Sort(log.started)
					slices.Sort(want)
				}
				if len(log.started) != len(want) {
					t.Fatalf("%d handlers have started for %d tasks", len(log.started), len(want))
				}
				for i, id := range log.started {
					if id != want[i] {
						t.Fatalf("start %d was %s, want %s", i, id, want[i])
					}
				}
			})
		})
	}
}
