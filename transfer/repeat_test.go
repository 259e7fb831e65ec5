package transfer_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// Work waits for a group slot while its records are copied, and runs afterwards. The copies then replace
// the records. There are enough tasks for some to be parked.
func TestQueuedWorkStartsAtMostOnce(t *testing.T) {
	// Each function copies the records of s. It returns the site that has the jobs afterwards, and a function
	// that brings the copies into use.
	for name, copyRecords := range map[string]func(s *site) (*site, func() *site){
		"restore": func(s *site) (*site, func() *site) {
			file := s.backup()
			return s, func() *site {
				next := newSite(s.t, core.Options{Standby: true}).start()
				_, err := next.restore(file, transfer.RestoreOptions{})
				must(s.t, err)
				return next
			}
		},
		"abandon": func(s *site) (*site, func() *site) {
			next := newSite(s.t, core.Options{Standby: true}).start()
			must(s.t, s.migrateTo(next))
			return next, func() *site {
				_, err := transfer.Abandon(s.t.Context(), s.Store())
				must(s.t, err)
				return s
			}
		},
		"adopt": func(s *site) (*site, func() *site) {
			next := s.snapshot()
			return s, func() *site {
				_, err := next.store.Adopt(s.t.Context())
				must(s.t, err)
				return next.start()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, rate := newSite(t, core.Options{}).start(), core.Rate{Starts: 100, Per: time.Minute}
				var ids []string
				for i := range 200 {
					task, err := s.Enqueue(t.Context(), core.Task{Handler: "work", ID: fmt.Sprint(i), AtMostOnce: true, Group: "api", GroupRate: rate})
					must(t, err)
					ids = append(ids, task.Job)
				}
				time.Sleep(time.Second)
				once := job("once", core.At(time.Now().Add(time.Second)), "")
				once.Group, once.GroupRate = "api", core.Rate{Starts: 1, Per: time.Minute}
				s.put(once)
				repeatable, err := s.Enqueue(t.Context(), core.Task{Handler: "work", Group: "api", GroupRate: rate})
				must(t, err)
				time.Sleep(15 * time.Second)

				first, replace := copyRecords(s)
				time.Sleep(5 * time.Minute)
				first.stop()
				second := replace()
				time.Sleep(5 * time.Minute)

				p, wrong := pair{first, second}, map[int]int{}
				for _, id := range append(ids, "once") {
					if n := p.starts(id); n != 1 {
						wrong[n]++
					}
				}
				if len(wrong) > 0 || len(second.ran(repeatable.Job)) != 1 {
					t.Errorf("tasks by number of starts: %v; the task that may repeat ran %d times", wrong, len(second.ran(repeatable.Job)))
				}
			})
		})
	}
}

// snapshot returns a site with a copy of the jobs, as a backend's own tools would make it.
func (s *site) snapshot() *site {
	ctx, next := context.Background(), newSite(s.t, core.Options{})
	recs, err := s.store.List(ctx, core.ListQuery{Prefix: "job/", Limit: core.MaxBatch, Spec: true})
	must(s.t, err)
	var ops []core.Op
	for _, rec := range recs {
		ops = append(ops, core.Op{Old: core.Record{Key: rec.Key, Stripe: rec.Stripe}, New: rec})
	}
	_, err = next.store.Apply(ctx, ops)
	must(s.t, err)
	return next
}
