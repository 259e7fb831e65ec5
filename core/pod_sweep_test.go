package core_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A highLatencyStore delays every request and can simulate an outage. During the outage, writes
// block and reads fail after three seconds.
type highLatencyStore struct {
	core.Store

	roundTrip time.Duration // delay of each request
	from, to  time.Time
}

func (s *highLatencyStore) reach(ctx context.Context, timeout time.Duration) error {
	now := time.Now()
	if now.Before(s.from) || !now.Before(s.to) {
		advanceTime(s.roundTrip)
		return nil
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(min(s.to.Sub(now), timeout)):
	}
	if s.to.After(time.Now()) {
		return errors.New("the store is away")
	}
	return nil
}

func (s *highLatencyStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if err := s.reach(ctx, time.Hour); err != nil {
		return core.Applied{}, err
	}
	return s.Store.Apply(ctx, ops)
}

func (s *highLatencyStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if err := s.reach(ctx, 3*time.Second); err != nil {
		return nil, err
	}
	return s.Store.Due(ctx, q)
}

func (s *highLatencyStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if err := s.reach(ctx, 3*time.Second); err != nil {
		return nil, err
	}
	return s.Store.Get(ctx, q)
}

// Entries that became due during a store outage are found soon after it ends. This must hold even
// if they fill more than one page and reads were slow to fail.
func TestOverdueIsFoundAfterAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const n = 2000
		c := newCluster(t)
		from := time.Now().Truncate(time.Second).Add(20 * time.Second)
		to := from.Add(30 * time.Second)
		var stops []context.CancelFunc
		for range 4 {
			stops = append(stops, c.startOn(&highLatencyStore{Store: c.store.Connect(), roundTrip: 2 * time.Millisecond, from: from, to: to}))
			advanceTime(170 * time.Millisecond)
		}
		all := make([]core.Job, n)
		for i := range all {
			all[i] = core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.Every(time.Hour).From(from.Add(2 * time.Second))}
		}
		c.put(all...)
		advanceTime(80 * time.Second)
		for _, stop := range stops {
			stop()
		}
		c.wg.Wait()
		c.checkOnce()
		runs := c.ran("")
		if len(runs) != n {
			t.Errorf("%d of %d ran", len(runs), n)
		}
		for _, r := range runs {
			if late := r.at.Sub(to); late > 15*time.Second {
				t.Fatalf("%s started %v after the store was back", r, late)
			}
		}
	})
}

// A pod whose slots are all occupied by long runs must not claim work that other pods have capacity
// for, even if it has just finished many short runs.
func TestLongRunsHoldUpFewOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var pods []*pod
		for i := range 4 {
			pods = append(pods, c.start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 8}, func(_ context.Context, run core.Run) error {
				if run.Labels["long"] != "" {
					advanceTime(20 * time.Second)
				}
				return nil
			}))
		}
		advanceTime(3 * time.Second)
		c.put(jobs(100, true)...)
		advanceTime(5 * time.Second)
		for i := range 24 {
			c.put(core.Job{
				ID: fmt.Sprint("long-", i), Handler: "work", Labels: map[string]string{"long": "yes"},
				Schedule: core.Every(25 * time.Second).From(time.UnixMilli(int64(i))),
			})
		}
		advanceTime(50 * time.Second)
		for _, p := range pods {
			p.stop()
		}
		c.wg.Wait()
		late := 0
		for _, r := range c.ran("") {
			if r.Labels["long"] == "" && r.at.Sub(r.Fire) > time.Second {
				late++
			}
		}
		if late > 50 {
			t.Errorf("%d short runs waited for long ones", late)
		}
	})
}

// Runs that are queued behind unexpectedly long runs move to a pod with free slots. They do not
// wait for the long runs to end.
func TestFullPodLeavesRunsToOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var pods []*pod
		for i := range 2 {
			pods = append(pods, c.start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 4}, func(_ context.Context, run core.Run) error {
				if run.Labels["long"] != "" {
					advanceTime(25 * time.Second)
				}
				return nil
			}))
		}
		advanceTime(3 * time.Second)
		c.put(jobs(40, true)...)
		advanceTime(5 * time.Second)
		for i := range 6 { // fills at least one pod and leaves free slots on the other
			c.put(core.Job{ID: fmt.Sprint("long-", i), Handler: "work", Labels: map[string]string{"long": "yes"}, Schedule: core.Every(30 * time.Second).From(time.UnixMilli(int64(i) * 300))})
		}
		advanceTime(70 * time.Second)
		for _, p := range pods {
			p.stop()
		}
		c.wg.Wait()
		c.checkOnce()
		worst, short := time.Duration(0), 0
		for _, r := range c.ran("") {
			if r.Labels["long"] == "" {
				worst = max(worst, r.at.Sub(r.Fire))
				short++
			}
		}
		if worst > time.Second || short < 700 {
			t.Errorf("%d short runs, up to %v late behind long ones", short, worst)
		}
	})
}
