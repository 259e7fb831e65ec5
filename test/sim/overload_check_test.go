//go:build belfrysim

package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// steady returns the calls of a series that started before any hold or fault.
func (o *overload) steady(series string) []*handlerCall {
	return slices.DeleteFunc(slices.Clone(o.calls), func(c *handlerCall) bool {
		return c.series != series || c.start < steadyFrom || c.start >= holdFrom
	})
}

// checkWaits checks that a pod starts no task while a job is due, and no ordinary task while an
// urgent one waits in its share of the same queue.
func (o *overload) checkWaits() {
	const inFlight = 20 * time.Millisecond // covers the claims that the pod has already sent
	ticks := o.steady("")
	for i := 1; i < len(ticks); i++ {
		if ticks[i].due != ticks[i-1].due+time.Second {
			o.t.Errorf("the fire time after %v was skipped", ticks[i-1].due)
		}
	}
	if len(ticks) < 11 || len(o.steady("urgent")) < 40 {
		o.t.Errorf("only %d fire times and %d urgent tasks ran", len(ticks), len(o.steady("urgent")))
	}
	for _, c := range append(ticks, o.steady("urgent")...) {
		since := o.assignedSince(c)
		passed := slices.ContainsFunc(o.calls, func(other *handlerCall) bool {
			lower := c.series == "" || other.series == "heavy"
			return lower && other.pod == c.pod && other.start > since+inFlight && other.start < c.start-inFlight
		})
		// After the grace period, a task may have come from a pod that is behind but not full.
		wait := c.start - c.due
		mayBeBorrowed := c.series != "" && wait >= 150*time.Millisecond
		if wait > 2*longestTask || passed && !mayBeBorrowed {
			o.t.Errorf("%s waited for %v; a less urgent task passed it: %v", c.Trigger, wait, passed)
		}
	}
}

// checkShares checks the weights and the limits of the queues, and that no worker stays idle.
func (o *overload) checkShares() {
	ratio := float64(len(o.steady("heavy"))+len(o.steady("urgent"))) / float64(len(o.steady("light")))
	if ratio < 2.4 || ratio > 3.6 {
		o.t.Errorf("two queues with weights of 3 to 1 ran %.1f to 1 tasks", ratio)
	}
	var busy time.Duration
	for i, c := range o.calls {
		busy += max(0, min(c.end, holdFrom)-max(c.start, steadyFrom))
		running := 1
		for _, earlier := range o.calls[:i] {
			if earlier.pod != c.pod || earlier.end <= c.start {
				continue
			}
			if running++; running > overloadWorkers || c.series == "capped" && earlier.series == "capped" {
				o.t.Fatalf("%s exceeds a limit at %v", c.Job, c.start)
			}
		}
	}
	if used := float64(busy) / float64(holdFrom-steadyFrom) / float64(o.w.Pods*overloadWorkers); used < 0.9 {
		o.t.Errorf("the workers were busy for only %.0f%% of the time", 100*used)
	}
}

// checkGroups checks that the small groups get turns beside the big one, and keep their order. Only
// the rerun of a task that is not ordered may come late.
func (o *overload) checkGroups() {
	for _, series := range []string{"big", "serial1", "serial2", "ordered1", "ordered2"} {
		if n := len(o.steady(series)); n < 12 {
			o.t.Errorf("the group %s had only %d turns", series, n)
		}
	}
	latest := map[string]int{}
	for _, c := range o.calls {
		if strings.HasPrefix(c.series, "ordered") || strings.HasPrefix(c.series, "serial") && c.Attempt == 1 {
			if c.number < latest[c.series] {
				o.t.Errorf("attempt %d of %s started at %v, after number %d", c.Attempt, c.Job, c.start, latest[c.series])
			}
			latest[c.series] = c.number
		}
	}
}

// checkShownRunning checks that each task that is shown as running has a worker.
func (o *overload) checkShownRunning() {
	states := o.w.states()
	o.w.pause(10 * time.Millisecond) // the responses reach the pods
	o.mu.Lock()
	defer o.mu.Unlock()
	for id, state := range states {
		claimed := id != "tick" && slices.ContainsFunc(state.Runs, func(r core.SimRun) bool { return r.Claim != "" })
		if claimed && !slices.ContainsFunc(o.calls, func(c *handlerCall) bool { return c.Job == id }) {
			o.t.Errorf("%s is claimed, but has not started", id)
		}
	}
}

// checkUnstarted checks that no task starts during the hold, and that every task starts in the end.
func (o *overload) checkUnstarted(held time.Duration) {
	starts := map[string]int{}
	for _, c := range o.calls {
		starts[c.Job]++
		if c.series == "light" && (starts[c.Job] > 1 || c.start > held+10*time.Millisecond && c.start < crashFrom) {
			o.t.Errorf("%s started at %v, for the second time or during the hold", c.Job, c.start)
		}
	}
	for series, n := range o.enqueued {
		for i := range n {
			if id := core.TaskID("work", fmt.Sprint(series, "-", i)); starts[id] == 0 {
				o.t.Fatalf("%s never started", id)
			}
		}
	}
}
