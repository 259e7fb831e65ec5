package core_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A dueCountingStore counts reads of the due index. If noWatch is set, it also delivers no change
// notifications.
type dueCountingStore struct {
	core.Store

	noWatch bool
	dues    atomic.Int64
	pages   atomic.Int64 // number of reads that returned entries
}

func (s *dueCountingStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	s.dues.Add(1)
	recs, err := s.Store.Due(ctx, q)
	if len(recs) > 0 {
		s.pages.Add(1)
	}
	return recs, err
}

func (s *dueCountingStore) Watch(ctx context.Context, fn func(core.Change)) error {
	if s.noWatch {
		<-ctx.Done()
		return nil
	}
	return s.Store.Watch(ctx, fn)
}

// Pods rarely read the due index while nothing is due. Jobs that become due during an idle period
// still start on time.
func TestIdlePeriod(t *testing.T) {
	for name, noWatch := range map[string]bool{"with notifications": false, "announcements are lost": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				var pods []*pod
				var stores []*dueCountingStore
				for i := range 3 {
					s := &dueCountingStore{Store: c.store.Connect(), noWatch: noWatch}
					stores = append(stores, s)
					pods = append(pods, c.startWith(s, core.Options{Name: fmt.Sprint("pod-", i)}, func(_ context.Context, run core.Run) error {
						if run.Labels["fails"] != "" && run.Attempt == 1 {
							return errors.New("once more")
						}
						return nil
					}))
					advanceTime(130 * time.Millisecond)
				}
				begin := time.Now().Truncate(time.Second)
				nightly := jobs(100, false)
				for i := range nightly {
					nightly[i].Schedule = core.Every(24 * time.Hour).From(begin.Add(5*time.Minute + time.Duration(i)*time.Millisecond))
				}
				c.put(nightly...)
				advanceTime(time.Minute)
				for _, s := range stores {
					s.dues.Store(0)
				}
				advanceTime(time.Minute)
				for i, s := range stores {
					if n := s.dues.Load(); n > 40 {
						t.Errorf("pod %d read the due index %d times in a minute without a fire time", i, n)
					}
				}

				limit := 100 * time.Millisecond // maximum lateness
				if noWatch {
					limit = 4 * time.Second
				}
				for i := range 40 { // vary the delay and the offset within the second
					at := time.Now().Add(time.Duration(i+1) * 130 * time.Millisecond)
					c.put(core.Job{ID: fmt.Sprint("one-off-", i), Handler: "work", Schedule: core.At(at), Labels: map[string]string{"fails": "yes"}, Retry: core.Retry{Max: 1, Delay: 1700 * time.Millisecond}})
					advanceTime(7*time.Second + limit)
					runs := c.ran(fmt.Sprint("one-off-", i))
					if len(runs) != 2 || runs[0].at.Sub(at) > limit {
						t.Fatalf("put for %v: ran %v", at, runs)
					}
					if again := runs[1].at.Sub(runs[0].at); again > 1900*time.Millisecond+limit { // retry delays have 10% jitter
						t.Errorf("the second attempt began %v after the first", again)
					}
				}
				advanceTime(time.Minute)
				for _, r := range c.ran("") {
					if r.Labels["fails"] == "" && r.at.Sub(r.Fire) > 20*time.Millisecond {
						t.Fatalf("%s started %v late", r, r.at.Sub(r.Fire))
					}
				}
				for _, p := range pods {
					p.stop()
				}
				c.wg.Wait()
				c.checkOnce()
				if n := len(c.ran("")); n != 180 {
					t.Errorf("%d executions", n)
				}
			})
		})
	}
}

// A pod with high store latency also detects idle periods, because the round-trip time does not
// count as scan cost.
func TestIdlePeriodWithStoreLatency(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := &dueCountingStore{Store: &highLatencyStore{Store: c.store.Connect(), roundTrip: 30 * time.Millisecond}}
		c.startWith(s, core.Options{}, nil)
		c.put(core.Job{ID: "nightly", Handler: "work", Schedule: core.Every(24 * time.Hour)})
		advanceTime(2 * time.Minute)
		s.dues.Store(0)
		advanceTime(time.Minute)
		if n := s.dues.Load(); n > 60 {
			t.Errorf("the due index was read %d times in a minute without a fire time", n)
		}
		c.stopAll()
	})
}
