//go:build belfrysim

package sim

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// These are the targets of containment.
const (
	keptShare     = 0.8              // of its successes, for each healthy tenant
	detectionTime = 30 * time.Second // the engine has this long to contain a broken part
	resumeTime    = time.Minute      // after a repair or the last crash
	culpritDelay  = 15 * time.Minute // the delay that a task that kills its pod may cause
)

// TestContainmentTargets checks each target on a fixed workload. These workloads are regular enough
// to need none of the allowances of TestHealthyWork.
func TestContainmentTargets(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	t.Run("crashes", testTwoCrashes)
	t.Run("poison", testOneCulprit)
	t.Run("pod", testFailingPod)
	t.Run("tenant", testFailingTenant)
	t.Run("outage", testOutage)
}

func testTwoCrashes(t *testing.T) {
	w := slowTasksWorkload()
	w.crashes = []time.Duration{10 * time.Second, 20 * time.Second}
	w.crashedPods = w.pods
	r := runWorkload(t, "broken", w, until(w.crashes[1]+resumeTime))
	r.checkTenants(t, func(tenant *tenant) error {
		if waiting := r.notRestarted(tenant); len(waiting) > 0 {
			return fmt.Errorf("has %d tasks that had not restarted %v after the last crash", len(waiting), resumeTime)
		}
		return nil
	})
}

func testOneCulprit(t *testing.T) {
	w := slowTasksWorkload()
	culprit := &tenant{name: "culprit", handler: workloadHandlers[0], longest: time.Second, fault: faultPoison}
	w.addBacklog(culprit, 1, 0)
	r := runWorkload(t, "broken", w, untilRecovered(culpritDelay))
	r.checkTenants(t, r.checkComplete)
	if r.culprits > 0 {
		t.Errorf("the culprit is not lost after %v\n%s", r.ended, r.history(culprit))
	}
}

func testFailingPod(t *testing.T) {
	w := steadyWorkload(12, time.Second)
	w.pods = 2
	w.failingPod = true
	compareWindow(t, w, detectionTime)
}

func testFailingTenant(t *testing.T) {
	w := steadyWorkload(6, time.Second)
	bad := &tenant{
		name: "bad", handler: workloadHandlers[0], group: "bad", limit: 5, retry: core.Retry{Max: 100, Delay: time.Second},
		longest: 10 * time.Millisecond, fault: faultFails,
	}
	w.addBacklog(bad, 50, 0)
	compareWindow(t, w, detectionTime)
}

func testOutage(t *testing.T) {
	w := steadyWorkload(4, 3*time.Second)
	w.outage = workloadHandlers[0]
	compareWindow(t, w, outageLength+resumeTime)
}

// slowTasksWorkload returns 300 tasks of 30 s on three pods, which can run all of them at once.
func slowTasksWorkload() *workload {
	w := &workload{seed: *from, pods: 3, workers: 256, oneWay: time.Millisecond}
	w.addBacklog(&tenant{name: "slow", handler: workloadHandlers[0], longest: 30 * time.Second}, 300, 0)
	return w
}

// steadyWorkload returns tenants on three pods that each complete one task per interval, for at least
// two minutes. Half of the tenants have a rate, and the others are ordered.
func steadyWorkload(tenants int, interval time.Duration) *workload {
	w := &workload{seed: *from, pods: 3, workers: 256, oneWay: time.Millisecond}
	for n := range tenants {
		name := fmt.Sprint("tenant-", n)
		t := &tenant{
			name: name, handler: workloadHandlers[0], group: name,
			retry: core.Retry{Max: 100, Delay: time.Second, Cap: longestRetryDelay},
		}
		if n%2 == 0 {
			t.limit = 5
			t.rate = core.Rate{Starts: 1, Per: interval}
			t.longest = 10 * time.Millisecond
		} else {
			t.limit = 1
			t.ordered = true
			t.longest = interval
		}
		w.addBacklog(t, int(2*time.Minute/interval), 0)
	}
	return w
}

// compareWindow checks that each tenant keeps its speed and its rate in the 45 s after the given time.
func compareWindow(t *testing.T, w *workload, begin time.Duration) {
	t.Helper()
	end := begin + 45*time.Second
	base := runWorkload(t, "baseline", w.baseline(), until(end))
	broken := runWorkload(t, "broken", w, until(end))
	checkSuccesses := func(tenant *tenant) error {
		got := broken.count(tenant, callSucceeded, begin, end)
		want := base.count(tenant, callSucceeded, begin, end)
		if want == 0 || float64(got) < keptShare*float64(want) {
			return fmt.Errorf("had %d successes between %v and %v, and the baseline had %d", got, begin, end, want)
		}
		return nil
	}
	broken.checkTenants(t, func(tenant *tenant) error {
		return cmp.Or(checkSuccesses(tenant), broken.checkRate(tenant))
	})
}
