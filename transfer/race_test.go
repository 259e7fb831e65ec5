package transfer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// A hookedStore calls before ahead of each write to the metadata record or to the job "a".
type hookedStore struct {
	core.Store

	before func() error
}

func (s hookedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if slices.ContainsFunc(ops, func(op core.Op) bool { return op.Old.Key == "belfry" || op.Old.Key == "job/a" }) {
		if err := s.before(); err != nil {
			return core.Applied{}, err
		}
	}
	return s.Store.Apply(context.WithoutCancel(ctx), ops) // a stalled write is still sent
}

// A pair is the two sites of a migration.
type pair [2]*site

// migrate runs a migrator towards the site with the index to. It calls stall ahead of write number
// stallAt, and kills the migrator ahead of write number killAt. The first write has the number 1.
func (p pair) migrate(to int, killAt, stallAt int64, stall func()) {
	var writes atomic.Int64
	before := func() error {
		n := writes.Add(1)
		if n == stallAt {
			stall()
		}
		if killAt != 0 && n >= killAt {
			return core.ErrClosed
		}
		return nil
	}
	from, target := hookedStore{p[1-to].store, before}, hookedStore{p[to].store, before}
	_, _ = transfer.Migrate(p[0].t.Context(), from, target, core.MigrateOptions{AllowUnserved: true})
}

// One migrator stalls at a write. Meanwhile, another migrator makes some progress and is killed. A third
// migrator must be able to finish, and the jobs of both stores must survive.
func TestHeavy_StalledMigratorLosesNothing(t *testing.T) {
	const stalls, kills = 6, 9
	for _, earlier := range []int64{1, 2, 3} { // a migrator that was killed before, during or after its start
		for directions := range 4 {
			t.Run(fmt.Sprintf("earlier=%d,directions=%02b", earlier, directions), func(t *testing.T) {
				for n := range int64(stalls * kills) {
					stallAt, killAt := 1+n/kills, 2+n%kills
					bubble.Test(t, func(t *testing.T) {
						p := pair{newSite(t, core.Options{}), newSite(t, core.Options{})}
						p[0].put(job("a", core.Manual(), ""))
						p[1].put(job("b", core.Manual(), ""))
						p.migrate(1, earlier, 0, nil)
						p.migrate(directions/2, 0, stallAt, func() { p.migrate(directions%2, killAt, 0, nil) })
						err := p[0].migrateTo(p[1])
						_, errA := p[1].Job(t.Context(), "a")
						_, errB := p[1].Job(t.Context(), "b")
						if err := errors.Join(err, errA, errB); err != nil {
							t.Errorf("stalled at write %d, killed at write %d: %v", stallAt, killAt, err)
						}
					})
				}
			})
		}
	}
}

// Two migrators in the same direction stall. The second has seen the first half of the first one's start.
func TestSecondStartDoesNotReplaceALiveMove(t *testing.T) {
	for killAt := range int64(9) {
		bubble.Test(t, func(t *testing.T) {
			p := pair{newSite(t, core.Options{}), newSite(t, core.Options{})}
			p[0].put(job("a", core.Manual(), ""))
			p[1].put(job("b", core.Manual(), ""))
			var second sync.WaitGroup
			firstKilled := make(chan struct{})
			p.migrate(1, 3+killAt, 2, func() {
				second.Go(func() { p.migrate(1, 2, 1, func() { <-firstKilled }) })
				time.Sleep(time.Second)
			})
			close(firstKilled)
			second.Wait()
			must(t, p[0].migrateTo(p[1]))
			p[1].job("a")
		})
	}
}

// A move is reversed before a group has left the first store, where a run holds the group's only slot.
func TestReversalKeepsGroupLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := pair{newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()}
		long := job("long", core.At(time.Now().Add(time.Second)), "hang")
		long.Group = "pool"
		p[0].put(long)
		time.Sleep(2 * time.Second)
		p.migrate(1, 3, 0, nil)
		task, err := p[1].Enqueue(t.Context(), core.Task{Handler: "work", Group: "pool"})
		must(t, err)
		must(t, p[1].migrateTo(p[0]))
		time.Sleep(time.Minute)
		if n := len(p[0].ran(task.Job)) + len(p[1].ran(task.Job)); n != 0 {
			t.Errorf("the task ran %d times while the group was full", n)
		}
		must(t, p[0].Cancel(t.Context(), p[0].ran("long")[0].Trigger, ""))
		if time.Sleep(time.Minute); len(p[0].ran(task.Job)) != 1 {
			t.Error("the task did not run once the group had a free slot")
		}
	})
}

// A long run keeps a move unfinished. Further commands replace the move before the second store is lost.
func TestAbandonTakesBackTheJobsOfEarlierMoves(t *testing.T) {
	for name, replace := range map[string]func(pair){
		"restarted": func(p pair) { p.migrate(0, 2, 0, nil); p.migrate(1, 7, 0, nil) },
		"reversed":  func(p pair) { p.migrate(0, 5, 0, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := pair{newSite(t, core.Options{}).start(), newSite(t, core.Options{}).start()}
				p[0].put(job("long", core.At(time.Now().Add(time.Second)), "hang"), job("moved", core.Manual(), ""))
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err := transfer.Migrate(ctx, p[0].store, p[1].store, core.MigrateOptions{})
				wantError(t, err, context.DeadlineExceeded, "")
				before, err := p[0].Migration(t.Context())
				must(t, err)
				replace(p)
				time.Sleep(time.Second)
				if m, err := p[0].Migration(t.Context()); err != nil || !m.Started.After(before.Started) {
					t.Fatalf("the move was not replaced: %+v, %v", m, err)
				}
				p[1].stop()
				if n, err := transfer.Abandon(t.Context(), p[0].Store()); n != 1 || err != nil {
					t.Errorf("%d jobs were taken back: %v", n, err)
				}
				p[0].job("moved")
			})
		})
	}
}

// The first command is killed during its start, and the second has a wrong source.
func TestAnotherStoreCannotCompleteAStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := pair{newSite(t, core.Options{}), newSite(t, core.Options{Standby: true}).start()}
		p[0].put(job("a", core.Manual(), ""))
		p.migrate(1, 3, 0, nil)
		empty := newSite(t, core.Options{})
		empty.store.Empty() // gives the store its own epoch
		wantError(t, empty.migrateTo(p[1]), core.ErrRefused, "the target is receiving jobs")
		must(t, p[0].migrateTo(p[1]))
	})
}

// A group moves while its first task runs in the source.
func TestHeavy_OrderedTasksKeepTheirOrderInAMigration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := pair{newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()}
		var want, got []string
		for range 30 {
			task, err := p[0].Enqueue(t.Context(), core.Task{Handler: "work", Group: "hooks", Ordered: true, Labels: map[string]string{"does": "slow"}})
			must(t, err)
			want = append(want, task.Job)
		}
		time.Sleep(slowRun / 2)
		must(t, p[0].migrateTo(p[1]))
		time.Sleep(30*slowRun + time.Minute)
		for _, site := range p {
			site.stop()
			for i := range site.runs {
				got = append(got, site.runs[i].Job)
			}
		}
		if !slices.Equal(got, want) || len(p[1].runs) == 0 {
			t.Errorf("the target ran the last %d of\n%v, want\n%v", len(p[1].runs), got, want)
		}
	})
}
