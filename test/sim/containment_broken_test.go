//go:build belfrysim

package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	brokenPod    = "broken"
	outageLength = 10 * time.Minute
	workPeriod   = 100 * time.Second // how long tasks arrive, unless there is an outage
)

// brokenKinds lists the broken parts that the seeds of TestHealthyWork take in turn.
var brokenKinds = []string{"outage", "pod", "tenant", "crashes", "hung", "poison"}

// brokenParts describes the faults that do not belong to one tenant.
type brokenParts struct {
	failingPod     bool            // the cluster has an additional pod, brokenPod, that fails attempts
	failingHandler string          // the only handler that fails on brokenPod; empty means all
	failAfter      time.Duration   // how long an attempt on brokenPod takes to fail
	outage         string          // a handler that fails on all pods for outageLength
	crashes        []time.Duration // the times at which pods are killed
	crashedPods    int             // the number of pods that each crash kills
}

// drawBrokenWorkload returns a random workload with one of brokenKinds, or with no broken part for "none".
func drawBrokenWorkload(seed uint64, kind string) *workload {
	r := rand.New(rand.NewPCG(seed, 3))
	period := workPeriod
	if kind == "outage" {
		period += outageLength
	}
	w := drawWorkload(r, seed, period)
	bad := &tenant{name: "bad", handler: w.tenants[0].handler, retry: drawRetry(r)}
	switch kind {
	case "pod":
		w.pods = oneOf(r, w.pods-1, w.pods-1, w.pods)
		w.failingPod = true
		w.failingHandler = oneOf(r, "", "", bad.handler)
		w.failAfter = oneOf(r, 0, 0, 50*time.Millisecond, time.Second)
	case "tenant":
		bad.fault = faultFails
		bad.longest = between(r, time.Millisecond, 20*time.Millisecond)
		if r.IntN(3) > 0 {
			bad.group = bad.name
			bad.limit = oneOf(r, 1, 5, 50)
		}
		w.addBacklog(bad, 20+r.IntN(60), between(r, 0, 10*time.Second))
	case "outage":
		w.outage = bad.handler
	case "hung":
		bad.fault = faultHangs
		bad.longest = 24 * time.Hour
		w.addBacklog(bad, 1, between(r, 0, 10*time.Second))
	case "poison":
		bad.fault = faultPoison
		bad.longest = between(r, 50*time.Millisecond, 2*time.Second)
		w.addBacklog(bad, 1, between(r, 0, 20*time.Second))
	case "crashes":
		first := between(r, 2*time.Second, 15*time.Second)
		w.crashes = []time.Duration{first, first + between(r, 5*time.Second, 10*time.Second)}
		w.crashedPods = oneOf(r, w.pods, w.pods, 1+r.IntN(w.pods))
	}
	return w
}

// baseline returns the workload without its broken parts. The tasks that an outage keeps from
// succeeding arrive at the time of the repair instead. The baseline has a different seed, so that the
// comparison cannot rely on both runs being scheduled alike.
func (w *workload) baseline() *workload {
	base := *w
	base.seed++
	base.brokenParts = brokenParts{}
	base.tenants = slices.DeleteFunc(slices.Clone(w.tenants), func(t *tenant) bool { return t.fault != "" })
	base.tasks = slices.DeleteFunc(w.arrivals(), func(task plannedTask) bool { return task.tenant.fault != "" })
	for i := range base.tasks {
		if task := &base.tasks[i]; task.tenant.handler == w.outage {
			task.at = max(task.at, outageLength)
		}
	}
	return &base
}

// killsPods reports whether a pod can crash, in which case a task may run again after a success.
func (w *workload) killsPods() bool {
	return len(w.crashes) > 0 || slices.ContainsFunc(w.tenants, func(t *tenant) bool { return t.fault == faultPoison })
}

// quickRetry returns the retry policy of the fixed workloads.
func quickRetry(retries int) core.Retry {
	return core.Retry{Max: retries, Delay: 200 * time.Millisecond}
}
