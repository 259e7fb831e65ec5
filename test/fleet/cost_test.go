package fleet

import (
	"flag"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/base/percentile"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

var sizes = flag.String("pods", "120", "comma-separated sizes of the fleets whose cost is measured")

func forEachSize(t *testing.T, test func(*testing.T, *cluster)) {
	t.Helper()
	for size := range strings.SplitSeq(*sizes, ",") {
		pods, err := strconv.Atoi(size)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(size, func(t *testing.T) { withCluster(t, pods, test) })
	}
}

// A cost is an amount of traffic.
type cost struct{ calls, bytes float64 }

func (c cost) per(n int) cost { return cost{c.calls / float64(n), c.bytes / float64(n)} }

func (c cost) minus(other cost) cost { return cost{c.calls - other.calls, c.bytes - other.bytes} }

// measure returns the traffic per second under a workload, which may be empty.
func (c *cluster) measure(w workload) cost {
	const seconds = 5
	c.calls.Store(0)
	c.bytes.Store(0)
	end := time.Now().Add(seconds * time.Second)
	c.enqueue(w, seconds*time.Second)
	bubble.Sleep(time.Until(end))
	return cost{float64(c.calls.Load()), float64(c.bytes.Load())}.per(seconds)
}

func TestRelease_Cost(t *testing.T) {
	forEachSize(t, func(t *testing.T, c *cluster) {
		idle := c.measure(workload{})
		each := idle.per(len(c.pods))
		t.Logf("idle: %.1f calls and %.0f bytes per second and pod", each.calls, each.bytes)
		if limit := float64(2800 + 4*len(c.pods)); each.calls > 5 || each.bytes > limit {
			t.Errorf("want at most 5 calls and %.0f bytes", limit)
		}

		for _, groups := range []int{0, 200} {
			w := workload{rate: 300, duration: 5 * time.Millisecond, groups: groups}
			task := c.measure(w).minus(idle).per(w.rate)
			t.Logf("%d ordered groups: %.1f further calls and %.0f further bytes per task", groups, task.calls, task.bytes)
			if task.calls > 20 || task.bytes > 3000 {
				t.Error("want at most 20 calls and 3000 bytes")
			}
			c.checkTasks(100 * time.Millisecond) // sooner than a scan, so each notification has reached its owner
		}
	})
}

// The owners of the stripes have too few workers for this load, so the other pods must take offers.
func TestRelease_BusyFleet(t *testing.T) {
	forEachSize(t, func(t *testing.T, c *cluster) {
		w := workload{rate: len(c.pods) * workers / 4, duration: 3 * time.Second}
		c.enqueue(w, w.duration)
		task := c.measure(w).per(w.rate)
		waits := c.checkTasks(time.Second)
		t.Logf("%.1f calls and %.0f bytes per task; p99 of the wait: %v", task.calls, task.bytes, percentile.Of(waits, 99))
	})
}

// utilization returns the mean share of the workers that run handlers during a period.
func (c *cluster) utilization(period time.Duration) float64 {
	const samples = 100
	var sum int64
	for range samples {
		bubble.Sleep(period / samples)
		sum += c.running.Load()
	}
	return float64(sum) / samples / float64(len(c.pods)*workers)
}

func TestRelease_Overload(t *testing.T) {
	for name, groups := range map[string]int{"plain": 0, "tenants": 1000} {
		t.Run(name, func(t *testing.T) {
			forEachSize(t, func(t *testing.T, c *cluster) {
				capacity := len(c.pods) * workers / 2
				w := workload{rate: capacity * 5 / 4, duration: 2 * time.Second, groups: groups, limit: 5}
				c.enqueue(w, 6*time.Second)
				used := make(chan float64)
				go func() { used <- c.utilization(5 * time.Second) }()
				task, busy := c.measure(w).per(capacity), <-used
				waits := c.checkTasks(10 * time.Second)
				t.Logf("%.1f calls and %.0f bytes per task; %.1f%% of the workers busy; longest wait: %v", task.calls, task.bytes, 100*busy, waits[len(waits)-1])
				if busy < 0.95 || task.bytes > 20_000 {
					t.Error("want at least 95% of the workers busy, and at most 20,000 bytes")
				}
			})
		})
	}
}
