package fleet

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

const largeFleet = 32

// deaths returns how long after its last heartbeat each pod was declared dead, if that happens within
// the period.
func (c *cluster) deaths(period time.Duration) map[*pod]time.Duration {
	after := map[*pod]time.Duration{}
	for end := time.Now().Add(period); time.Now().Before(end); bubble.Sleep(20 * time.Millisecond) {
		all, err := c.store.Sessions(c.t.Context())
		if err != nil {
			c.t.Fatal(err)
		}
		for _, p := range c.pods {
			if after[p] == 0 && slices.ContainsFunc(all, func(s core.Session) bool { return s.Ended && s.Pod == p.name }) {
				after[p] = time.Since(time.Unix(0, p.renewedAt.Load()))
			}
		}
	}
	return after
}

// A pod that lists the sessions itself sees a heartbeat up to a second late, and checks the TTL once a second.
func TestDeadPodsAreDetectedAfterTheirTTL(t *testing.T) {
	for name, tc := range map[string]struct {
		author, deaf, noRoster bool
		others                 int
		within                 time.Duration
	}{
		"one pod":                          {others: 1, within: 500 * time.Millisecond},
		"the author":                       {author: true, within: 500 * time.Millisecond},
		"the author and half of the fleet": {author: true, others: largeFleet / 2, within: 2 * time.Second},
		"without notifications":            {author: true, deaf: true, others: 1, within: 2 * time.Second},
		"the store refuses the roster":     {noRoster: true, others: 1, within: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, largeFleet, func(t *testing.T, c *cluster) {
				author := c.rosterAuthor()
				author.cut.Store(tc.author)
				for _, p := range slices.DeleteFunc(slices.Clone(c.pods), func(p *pod) bool { return p == author })[:tc.others] {
					p.cut.Store(true)
				}
				for _, p := range c.pods {
					p.deaf.Store(tc.deaf)
					p.noRoster.Store(tc.noRoster)
				}
				deaths := c.deaths(sessionTTL + 3*time.Second)
				for _, p := range c.pods {
					after, dead := deaths[p]
					if dead != p.cut.Load() || dead && (after < sessionTTL || after > sessionTTL+tc.within) {
						t.Errorf("%s: partitioned: %v; declared dead: %v, after %v", p.name, p.cut.Load(), dead, after)
					}
				}
			})
		})
	}
}

func TestAnOutageEndsNoSession(t *testing.T) {
	withCluster(t, largeFleet, func(t *testing.T, c *cluster) {
		for _, cut := range []bool{true, false} {
			for _, p := range c.pods {
				p.cut.Store(cut)
			}
			bubble.Sleep(sessionTTL / 2)
		}
		c.listings.Store(0)
		if deaths := c.deaths(sessionTTL); len(deaths) > 0 {
			t.Errorf("%d pods were declared dead", len(deaths))
		}
		c.checkListings(sessionTTL, 0)
	})
}

// checkListings checks that only the author and the new pods have listed the sessions during a period.
func (c *cluster) checkListings(period time.Duration, joined int) {
	c.t.Helper()
	if got, limit := int(c.listings.Load()), 7*int(period/time.Second)+4*joined; got > limit {
		c.t.Errorf("the sessions were listed %d times in %v, want at most %d", got, period, limit)
	}
}

// Every pod reads each roster that has changes, so a roster for each new pod would overload the store.
func TestManyPodsJoinAtOnce(t *testing.T) {
	withCluster(t, largeFleet/2, func(t *testing.T, c *cluster) {
		const period, joins = 400 * time.Millisecond, 40
		c.delay.Store(int64(period / joins))
		c.rosters.Store(0)
		for range joins {
			c.startPod()
			bubble.Sleep(period / joins)
		}
		if n := c.rosters.Load(); n > 3 {
			t.Errorf("%d rosters were written in %v, want at most 3", n, period)
		}
	})
}

// replacePods replaces all pods, one at a time, during a period.
func (c *cluster) replacePods(period time.Duration) {
	old := c.pods
	for _, p := range old {
		c.startPod()
		p.drain()
		bubble.Sleep(period / time.Duration(len(old)))
	}
}

func TestRelease_RollingRestart(t *testing.T) {
	withCluster(t, largeFleet, func(_ *testing.T, c *cluster) {
		const period = largeFleet / 2 * time.Second
		c.listings.Store(0)
		var load sync.WaitGroup
		load.Go(func() { c.enqueue(workload{rate: 100, duration: time.Second}, period) })
		c.replacePods(period)
		load.Wait()
		c.checkListings(period, largeFleet)
		c.checkTasks(time.Second)
	})
}

// With a slow store, a group gets a new owner more often than a pod can start one of its tasks.
func TestRelease_OrderedTasksAfterAFreezeAndARollingRestart(t *testing.T) {
	withCluster(t, largeFleet, func(t *testing.T, c *cluster) {
		const freeze, restart, delay = sessionTTL / 2, 16 * time.Second, 100 * time.Millisecond
		c.delay.Store(int64(delay))
		var load sync.WaitGroup
		load.Go(func() { c.enqueue(workload{rate: 30, duration: 200 * time.Millisecond, groups: 60}, freeze+restart) })
		bubble.Sleep(2 * time.Second)
		thaw := time.Now().Add(freeze)
		c.frozenUntil.Store(thaw.UnixNano())
		bubble.Sleep(freeze)
		c.replacePods(restart)
		load.Wait()

		tasks := c.tasks
		c.checkTasks(freeze + restart)
		waits := waitsAtHead(tasks, thaw)
		if p98 := percentile.Of(waits, 98); len(waits) == 0 || p98 > 35*delay {
			t.Errorf("p98 of %d waits at the head of a group is %v, want at most 35 round trips", len(waits), p98)
		}
	})
}

// The load keeps nearly all workers busy, so a slower start would build up a backlog.
func TestRelease_BusyFleetInARollingRestartWithASlowStore(t *testing.T) {
	withCluster(t, largeFleet, func(t *testing.T, c *cluster) {
		const restart, delay = 32 * time.Second, 150 * time.Millisecond
		c.delay.Store(int64(delay))
		var load sync.WaitGroup
		load.Go(func() { c.enqueue(workload{rate: 130, duration: 2 * time.Second}, restart) })
		c.replacePods(restart)
		load.Wait()

		waits := c.checkTasks(sessionTTL)
		if p99 := percentile.Of(waits, 99); len(waits) == 0 || p99 > 35*delay {
			t.Errorf("p99 of %d waits is %v, want at most 35 round trips", len(waits), p99)
		}
	})
}

// waitsAtHead returns, in ascending order, how long the ordered tasks waited after they were stored and
// their predecessors had ended. The time before since does not count.
func waitsAtHead(tasks []*task, since time.Time) (waits []time.Duration) {
	slices.SortFunc(tasks, func(a, b *task) int { return a.started().Compare(b.started()) })
	ended := map[string]time.Time{}
	for _, task := range tasks {
		ready := slices.MaxFunc([]time.Time{since, task.stored, ended[task.group]}, time.Time.Compare)
		waits = append(waits, task.started().Sub(ready))
		ended[task.group] = task.started().Add(task.duration)
	}
	slices.Sort(waits)
	return waits
}

func TestTasksRunWithoutNotifications(t *testing.T) {
	withCluster(t, largeFleet, func(_ *testing.T, c *cluster) {
		for _, p := range c.pods {
			p.deaf.Store(true)
		}
		c.enqueue(workload{rate: 50}, 2*time.Second)
		c.enqueue(workload{rate: 50, groups: 20}, 2*time.Second)
		c.checkTasks(15 * time.Second)
	})
}

// The next rank must find the jobs of an unreachable pod sooner than its next sweep of all stripes.
func TestRelease_JobsOfAnUnreachablePodAreTakenOver(t *testing.T) {
	withCluster(t, 3*largeFleet, func(t *testing.T, c *cluster) {
		const jobs = 300
		at := time.Now().Add(3 * time.Second)
		for i := range jobs {
			if err := c.client.Put(t.Context(), core.Job{ID: fmt.Sprint("job-", i), Handler: "job", Schedule: core.At(at)}); err != nil {
				t.Fatal(err)
			}
		}
		bubble.Sleep(time.Until(at) - time.Second)
		c.pods[0].cut.Store(true)
		c.pods[1].cut.Store(true)
		bubble.Sleep(5 * time.Second)
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.late) != jobs || slices.Max(c.late) > 2*time.Second {
			t.Errorf("%d of %d jobs ran, with these delays: %v", len(c.late), jobs, c.late)
		}
	})
}

func TestASlowStoreIsNotLoadedWithListings(t *testing.T) {
	withCluster(t, largeFleet, func(t *testing.T, c *cluster) {
		for _, delay := range []time.Duration{150 * time.Millisecond, 400 * time.Millisecond} {
			c.delay.Store(int64(delay))
			c.listings.Store(0)
			if deaths := c.deaths(sessionTTL); len(deaths) > 0 {
				t.Errorf("%d pods were declared dead", len(deaths))
			}
			c.checkListings(sessionTTL, 0)
		}
	})
}

// The last free worker is on a pod that watches the offers of only some groups.
func TestOrderedTasksReachTheLastFreeWorker(t *testing.T) {
	withCluster(t, largeFleet, func(_ *testing.T, c *cluster) {
		c.enqueue(workload{rate: largeFleet*workers - 1, duration: 2 * time.Minute}, time.Second)
		c.checkTasks(5 * time.Second)
		for i := range 6 {
			c.enqueue(workload{rate: 8, duration: 200 * time.Millisecond, groups: 1, firstGroup: i}, time.Second)
			c.checkTasks(1500 * time.Millisecond)
		}
	})
}
