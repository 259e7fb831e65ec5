package core_test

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
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

var errCut = errors.New("the network is cut")

// A newLocker returns a process that reaches the store with a round trip of 2 ms, through the rules.
type newLocker func(rules ...faultstore.Rule) *core.Scheduler

// withLockers runs a test once with pods, and once with clients of a store that has no pod.
func withLockers(t *testing.T, test func(*testing.T, *clustertest.Cluster, newLocker)) {
	t.Helper()
	for _, kind := range []string{"pods", "clients"} {
		t.Run(kind, func(t *testing.T) {
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				test(t, c, func(rules ...faultstore.Rule) *core.Scheduler {
					store := faultstore.Wrap(clustertest.Network(c.Store.Connect(), time.Millisecond), rules...)
					if kind == "clients" {
						return newSyncer(c, store)
					}
					pod := c.StartWith(store, core.Options{}, nil)
					passFakeTime(time.Second)
					return pod.Scheduler
				})
			})
		})
	}
}

func mustLock(c *clustertest.Cluster, s *core.Scheduler, name string) *core.Lock {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), time.Minute)
	defer cancel()
	lock, err := s.Lock(ctx, name)
	c.Must(err)
	return lock
}

func cutWhile(cut *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Requests | faultstore.Notify, While: cut, Refuse: errCut}
}

func TestLockIsHeldByOnePod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		a, b := c.Start(core.Options{Name: "a"}, nil), c.Start(core.Options{Name: "b"}, nil)
		bubble.Sleep(time.Second)
		ctx := t.Context()
		first, err := a.Lock(ctx, "deploy")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.TryLock(ctx, "deploy"); !errors.Is(err, core.ErrLocked) {
			t.Errorf("two pods hold the lock: %v", err)
		}
		if held, err := admin.New(c.Client()).Locks(ctx); err != nil || len(held) != 1 || held[0].Pod != "a" || held[0].Token != first.Token() {
			t.Errorf("locks: %+v, %v", held, err)
		}
		a.Kill()
		second, err := b.Lock(ctx, "deploy") // waits until a is dead
		if err != nil || second.Token() <= first.Token() {
			t.Fatalf("after the holder's death: %v", err)
		}
		if !errors.Is(context.Cause(first.Context()), core.ErrSessionLost) {
			t.Errorf("the dead holder's context: %v", context.Cause(first.Context()))
		}
		if err := second.Unlock(ctx); err != nil {
			t.Error(err)
		}
		if err := second.Unlock(ctx); err != nil {
			t.Errorf("unlocked twice: %v", err)
		}
		b.Stop()
		c.Running.Wait()
	})
}

// TestLockOfADeadPodIsFree checks that a dead pod's lock is released without Unlock and is not
// listed.
func TestLockOfADeadPodIsFree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{Name: "p"}, nil)
		other := c.Start(core.Options{Name: "other"}, nil)
		bubble.Sleep(time.Second)
		if _, err := p.Lock(t.Context(), "l"); err != nil {
			t.Fatal(err)
		}
		p.Kill()
		for _, want := range []int{1, 0} {
			locks, err := admin.New(c.Client()).Locks(t.Context())
			if err != nil || len(locks) != want {
				t.Errorf("want %d locks, got %+v, %v", want, locks, err)
			}
			bubble.Sleep(15 * time.Second)
		}
		other.Stop()
		c.Running.Wait()
	})
}

func TestLockWaitsForTheSession(t *testing.T) {
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		slowStart := faultstore.Rule{Methods: faultstore.OpenSession, Delay: 3 * time.Second}
		pod := c.StartWith(faultstore.Wrap(c.Store.Connect(), slowStart), core.Options{}, nil)
		passFakeTime(time.Millisecond)
		tried, err := pod.TryLock(c.T.Context(), "a")
		c.Must(err)
		c.Must(tried.Unlock(c.T.Context()))
		c.Must(mustLock(c, pod.Scheduler, "b").Unlock(c.T.Context()))
	})
}

func TestLockOutlastsItsCallAndEndsWithUnlock(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		holder, other := locker(), locker()
		lock := mustLock(c, holder, "l")
		passFakeTime(10 * time.Minute)
		for _, s := range []*core.Scheduler{holder, other} {
			if _, err := s.TryLock(t.Context(), "l"); !errors.Is(err, core.ErrLocked) || lock.Context().Err() != nil {
				t.Fatalf("TryLock returned %v, and the holder's context has the error %v", err, lock.Context().Err())
			}
		}
		if held, err := admin.New(other).Locks(t.Context()); err != nil || len(held) != 1 || held[0].Token != lock.Token() {
			t.Errorf("the locks are %+v, %v", held, err)
		}

		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		c.Must(lock.Unlock(cancelled))
		if lock.Context().Err() == nil {
			t.Error("the context has outlived Unlock")
		}
		next, err := other.TryLock(t.Context(), "l")
		c.Must(err)
		c.Must(next.Unlock(t.Context()))
	})
}

// queueUp lets n processes wait for the lock "l", one after the other, and hold it for 10 ms. The result waits
// for them, and returns their numbers in the order in which they held the lock.
func queueUp(c *clustertest.Cluster, locker newLocker, n int) func() []int {
	var order []int
	var waiting sync.WaitGroup
	for i := range n {
		s := locker()
		waiting.Go(func() {
			err := s.WithLock(c.T.Context(), "l", func(context.Context, uint64) error {
				c.Mu.Lock()
				order = append(order, i)
				c.Mu.Unlock()
				bubble.Sleep(10 * time.Millisecond)
				return nil
			})
			if err != nil {
				c.T.Error(err)
			}
		})
		passFakeTime(130 * time.Millisecond)
	}
	return func() []int {
		waiting.Wait()
		return order
	}
}

func TestLockPassesOnQuicklyAndInOrder(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		const holders = 20
		first := mustLock(c, locker(), "l")
		order := queueUp(c, locker, holders)
		began := time.Now()
		c.Must(first.Unlock(t.Context()))
		if got := order(); time.Since(began) > 500*time.Millisecond || len(got) != holders || !slices.IsSorted(got) {
			t.Errorf("the holders took %v of simulated time, in the order %v", time.Since(began), got)
		}
	})
}

func TestBusyHolderDoesNotStarveAWaiter(t *testing.T) {
	t.Run("Lock", func(t *testing.T) { testBusyHolder(t, (*core.Scheduler).Lock) })
	t.Run("TryLock", func(t *testing.T) { testBusyHolder(t, (*core.Scheduler).TryLock) })
}

func testBusyHolder(t *testing.T, acquire func(*core.Scheduler, context.Context, string) (*core.Lock, error)) {
	t.Helper()
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		busy := locker()
		distant := locker(faultstore.Rule{Methods: faultstore.Apply | faultstore.Get, Delay: 40 * time.Millisecond})
		ctx, stop := context.WithCancel(t.Context())
		var loops sync.WaitGroup
		defer loops.Wait()
		defer stop()
		for range 3 {
			loops.Go(func() {
				for ctx.Err() == nil {
					lock, err := acquire(busy, ctx, "l")
					if bubble.Sleep(5 * time.Millisecond); err == nil {
						_ = lock.Unlock(ctx)
					}
				}
			})
		}
		passFakeTime(time.Second)
		began := time.Now()
		c.Must(mustLock(c, distant, "l").Unlock(ctx))
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the waiter needed %v of simulated time", took)
		}
	})
}

func TestWaiterThatGivesUpDelaysNobody(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		holder, impatient := locker(), locker()
		lock := mustLock(c, holder, "l")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := impatient.Lock(ctx, "l"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want the context's error", err)
		}
		c.Must(lock.Unlock(t.Context()))
		lock, err := holder.TryLock(t.Context(), "l")
		c.Must(err)
		c.Must(lock.Unlock(t.Context()))
	})
}

func TestLockOfASilentHolderPassesOn(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		var cut atomic.Bool
		first, other := mustLock(c, locker(cutWhile(&cut)), "l"), locker()
		cut.Store(true)
		began := time.Now()
		second := mustLock(c, other, "l")
		if cause := context.Cause(first.Context()); !errors.Is(cause, core.ErrSessionLost) || second.Token() <= first.Token() {
			t.Errorf("the first context has the cause %v, and the token went from %d to %d", cause, first.Token(), second.Token())
		}
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("the takeover took %v of simulated time", took)
		}

		cut.Store(false)
		if err := first.Unlock(t.Context()); !errors.Is(err, core.ErrFenced) || second.Context().Err() != nil {
			t.Errorf("the late Unlock returned %v, and the second context has the error %v", err, second.Context().Err())
		}
		c.Must(second.Unlock(t.Context()))
	})
}

// No pod is left that could end the holder's session.
func TestClientTakesTheLockOfTheLastPod(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		first := mustLock(c, c.Pods[0].Scheduler, "l")
		c.Pods[0].Kill()
		passFakeTime(time.Hour)
		second, err := c.Client().TryLock(t.Context(), "l")
		c.Must(err)
		if second.Token() <= first.Token() {
			t.Errorf("the token went from %d to %d", first.Token(), second.Token())
		}
		c.Must(second.Unlock(t.Context()))
	})
}

func TestFailedUnlockStillFreesTheLock(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		var refuse atomic.Bool
		holder := locker(faultstore.Rule{Methods: faultstore.Apply, While: &refuse, If: faultstore.KeyPrefix("lock/"), Refuse: errCut})
		lock := mustLock(c, holder, "l")
		refuse.Store(true)
		if err := lock.Unlock(t.Context()); err == nil {
			t.Error("Unlock has succeeded without a write")
		}
		refuse.Store(false)
		c.Must(mustLock(c, locker(), "l").Unlock(t.Context()))
	})
}

func TestUnusedLocksAreDeleted(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		const names = 3000
		s := locker()
		held := mustLock(c, s, "held")
		for i := range names {
			c.Must(mustLock(c, s, fmt.Sprint("order-", i)).Unlock(t.Context()))
			passFakeTime(time.Second / 10)
		}
		passFakeTime(time.Minute)

		// Without a pod, the later releases delete the earlier locks.
		limit := 2
		if !s.Started() {
			limit = 500
		}
		stored, err := c.Store.List(t.Context(), core.ListQuery{Prefix: "lock/", Limit: 1000})
		if err != nil || len(stored) > limit {
			t.Errorf("%d records are left, want at most %d: %v", len(stored), limit, err)
		}
		c.Must(held.Unlock(t.Context()))
	})
}

// Tokens follow the store's clock, but must not depend on it.
func TestTokenIncreasesAfterItsLockWasDeleted(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		first := mustLock(c, c.Pods[0].Scheduler, "l")
		c.Must(first.Unlock(t.Context()))
		passFakeTime(time.Minute)
		if recs, err := c.Store.Get(t.Context(), core.GetQuery{Keys: []string{"lock/l"}}); err != nil || recs[0].Version != 0 {
			t.Fatalf("the lock is still stored: %+v, %v", recs, err)
		}

		second := mustLock(c, newSyncer(c, clockSetBack{c.Store}), "l")
		if second.Token() <= first.Token() {
			t.Errorf("the token went from %d to %d", first.Token(), second.Token())
		}
		c.Must(second.Unlock(t.Context()))
	})
}

type clockSetBack struct{ core.Store }

func (s clockSetBack) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	applied.Now = applied.Now.Add(-time.Hour)
	return applied, err
}

func TestWithLock(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		var cut atomic.Bool
		s := locker(cutWhile(&cut))
		errOwn := errors.New("the function's error")
		if err := s.WithLock(t.Context(), "l", func(context.Context, uint64) error { return errOwn }); !errors.Is(err, errOwn) || errors.Is(err, core.ErrSessionLost) {
			t.Errorf("got %v, want only the function's error", err)
		}

		func() {
			defer func() {
				if recover() == nil {
					t.Error("WithLock has swallowed a panic")
				}
			}()
			_ = s.WithLock(t.Context(), "l", func(context.Context, uint64) error { panic("in the function") })
		}()
		lock, err := s.TryLock(t.Context(), "l")
		c.Must(err)
		c.Must(lock.Unlock(t.Context()))

		err = s.WithLock(t.Context(), "l", func(ctx context.Context, _ uint64) error {
			cut.Store(true)
			<-ctx.Done()
			return nil
		})
		if cut.Store(false); !errors.Is(err, core.ErrSessionLost) {
			t.Errorf("got %v after the loss of the lock", err)
		}
	})
}

func TestImpatientCallersGetTheLockOfADeadClient(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		var cut atomic.Bool
		mustLock(c, newSyncer(c, faultstore.Wrap(c.Store, cutWhile(&cut))), "l")
		cut.Store(true)
		s := locker()
		var err error
		for range 30 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err = s.WithLock(ctx, "l", func(context.Context, uint64) error { return nil })
			if cancel(); err == nil {
				return
			}
		}
		t.Errorf("the last call returned %v", err)
	})
}

func TestLeaderKeepsItsLockWhileItCleansUp(t *testing.T) {
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		ctx, shutDown := context.WithCancel(t.Context())
		var cleanedUp atomic.Bool
		result := make(chan error)
		go func() {
			result <- c.Pods[0].WithLock(ctx, "leader", func(ctx context.Context, _ uint64) error {
				<-ctx.Done()
				bubble.Sleep(30 * time.Second)
				cleanedUp.Store(true)
				return nil
			})
		}()
		passFakeTime(time.Second)
		shutDown()
		c.ShutDown(c.Pods[0])
		next := mustLock(c, c.Pods[1].Scheduler, "leader")
		if early, err := !cleanedUp.Load(), <-result; early || err != nil {
			t.Errorf("the next leader started too early: %t; WithLock returned %v", early, err)
		}
		c.Must(next.Unlock(t.Context()))
	})
}

func TestLockOfADeadHolderGoesToTheFirstWaiter(t *testing.T) {
	withLockers(t, func(t *testing.T, c *clustertest.Cluster, locker newLocker) {
		var cut atomic.Bool
		mustLock(c, locker(cutWhile(&cut)), "l")
		order := queueUp(c, locker, 8)
		cut.Store(true)
		if got := order(); len(got) != 8 || !slices.IsSorted(got) {
			t.Errorf("the waiters got the lock in the order %v", got)
		}
	})
}
