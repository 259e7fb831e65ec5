package core_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A slowStore delays and counts batches.
type slowStore struct {
	core.Store

	each time.Duration // extra delay per operation, applied to one batch at a time
	disk chan struct{}

	mu      sync.Mutex
	takes   time.Duration
	batches int
}

func (s *slowStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	s.mu.Lock()
	takes := s.takes
	s.batches++
	s.mu.Unlock()
	advanceTime(takes / 2)
	if s.each > 0 {
		s.disk <- struct{}{}
		advanceTime(time.Duration(len(ops)) * s.each)
		<-s.disk
	}
	a, err := s.Store.Apply(ctx, ops)
	advanceTime(takes / 2)
	return a, err
}

// set changes the delay per batch and returns the number of batches since the previous call.
func (s *slowStore) set(takes time.Duration) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.batches
	s.takes, s.batches = takes, 0
	return n
}

// One slow commit makes pods claim earlier, but must not shrink their batches. Otherwise a store
// that was slow once would receive many times more batches until the measurement expires.
func TestSlowCommitsKeepClaimsBatched(t *testing.T) {
	for _, stall := range []time.Duration{5 * time.Millisecond, 60 * time.Millisecond, 95 * time.Millisecond, 300 * time.Millisecond, 1200 * time.Millisecond} {
		t.Run(stall.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { slowOnce(t, stall) })
		})
	}
}

// slowOnce runs one pod on a store that stalls once. The fire times are spread over each second.
func slowOnce(t *testing.T, stall time.Duration) {
	const usual, seconds = 5 * time.Millisecond, 4
	c := newCluster(t)
	store := &slowStore{Store: c.store.Connect(), takes: usual}
	stop := c.startOn(store)
	c.put(jobs(200, true)...)
	advanceTime(3 * time.Second)
	store.set(stall)
	advanceTime(stall)
	store.set(usual)
	advanceTime(2 * time.Second)
	store.set(usual)
	healed := time.Now()
	advanceTime(seconds * time.Second)
	if n := store.set(usual); n > seconds*22 {
		t.Errorf("%d batches in %d s for 200 triggers a second; 20 a second would do", n, seconds)
	}
	stop()
	c.wg.Wait()
	c.checkOnce()
	c.checkInTime(healed, seconds*time.Second, seconds*200)
}

// startOn starts one pod on store and returns a function that stops it.
func (c *cluster) startOn(store core.Store) context.CancelFunc {
	c.t.Helper()
	return c.startWith(store, core.Options{}, nil).stop
}

// checkInTime fails the test unless n runs have fire times in the span and all of them started on
// time.
func (c *cluster) checkInTime(from time.Time, span time.Duration, n int) {
	c.t.Helper()
	for _, r := range c.ran("") {
		if r.Fire.Before(from) || !r.Fire.Before(from.Add(span)) {
			continue
		}
		if n--; r.at.Sub(r.Fire) > 2*time.Millisecond {
			c.t.Errorf("%s started %v late", r, r.at.Sub(r.Fire))
		}
	}
	if n != 0 {
		c.t.Errorf("%d runs too few in %v", n, span)
	}
}

// A large burst needs several commits, so its lead time must be longer than a single commit.
func TestBurstOfSeveralBatchesIsClaimedInTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		store := &slowStore{Store: c.store.Connect(), takes: 5 * time.Millisecond, each: 40 * time.Microsecond, disk: make(chan struct{}, 1)}
		stop := c.startOn(store)
		c.put(jobs(2500, false)...)
		advanceTime(6*time.Second + 500*time.Millisecond) // let the pod measure its throughput first
		warm := time.Now()
		advanceTime(4 * time.Second)
		stop()
		c.wg.Wait()
		c.checkOnce()
		c.checkInTime(warm, 4*time.Second, 4*2500)
	})
}

// advanceTime advances the fake clock of a synctest bubble by d.
func advanceTime(d time.Duration) { <-time.After(d) }

// The claims of a burst are sent without pauses, so the safety margin is still intact when the last
// one commits.
func TestBurstClaimsAreNotDelayed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const n, each = 3000, 20 * time.Microsecond
		c := newCluster(t)
		c.startWith(&slowStore{Store: c.store.Connect(), each: each, disk: make(chan struct{}, 1)}, core.Options{Name: "pod", Concurrency: n}, nil)
		c.put(jobs(n, false)...)
		time.Sleep(4500 * time.Millisecond)
		runs := c.ran("")
		c.stopAll()
		first, last := runs[len(runs)-1].Fire, time.Time{}
		for _, r := range runs[len(runs)-n:] {
			if r.Claimed.Before(first) {
				first = r.Claimed
			}
			if r.Claimed.After(last) {
				last = r.Claimed
			}
		}
		if took := last.Sub(first); took > n*each {
			t.Errorf("the claims were spread over %v, the store needs %v", took, n*each)
		}
	})
}
