package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// explainRun explains a run that has not ended.
func (f *Facts) explainRun(e *Explanation) {
	r := f.run
	for i := range r.Attempts {
		e.attempt(explain.AttemptOf(&r.Attempts[i]))
	}
	switch r.State {
	case core.RunClaimed, core.RunStarted:
		e.add("claim", "by %s%s, at %s (%s)%s, attempt %d%s", cmp.Or(r.Pod, "a pod that has left"), f.id(", session %s", r.Session), explain.UTC(r.Claimed),
			relativeToDue(r.Claimed, f.due), f.id(", token %d", r.Token), r.Attempt, f.claimOrderNote(r.Session))
		if r.State == core.RunStarted {
			e.add("runs", "for %v", explain.Round(f.now.Sub(explain.Later(r.Claimed, f.due))))
		}
	case core.RunQueued, core.RunWaiting:
		f.explainWait(e)
	}
	if r.Cancel != "" {
		e.add("cancel", "requested: %s; the handler is notified within half a session TTL", r.Cancel)
	}
}

func (f *Facts) explainWait(e *Explanation) {
	r := f.run
	if r.Attempt > 1 && !explain.IsSnoozed(r) {
		e.add("retry", "attempt %d follows an attempt that did not succeed", r.Attempt)
	}
	blocking := f.blocking()
	switch {
	case r.At.After(f.now):
		e.add("waits", "until %s (%v from now)", explain.UTC(r.At), explain.Round(r.At.Sub(f.now)))
	case f.job.AwaitsMigration:
		e.add("waits", "since %s %s", explain.UTC(r.At), explain.MigrationWait)
	case f.hold().Exists():
		e.add("waits", "since %s for the end of the hold", explain.UTC(r.At))
	case f.backpressure() != "":
		e.add("waits", "%s", f.backpressure())
	case blocking != nil:
		e.add("waits", "for the run of %s (%s) to end; this run is number %d in the queue", explain.Instant(blocking.Fire), describeRun(blocking), f.queuePosition())
	case f.inFront != "":
		e.add("waits", "since %s for the earlier ordered tasks in group %s; the first is %s", explain.UTC(r.At), f.job.Group, f.inFront)
	case f.waitsAsSuspect():
		e.add("waits", "since %s %s", explain.UTC(r.At), suspectWait)
	case f.rateLimited():
		e.add("waits", "since %s for the rate limit of group %s (%s); starts in the current window: %d; waiting runs: at least %d",
			explain.UTC(r.At), f.group.Name, f.groupRate(), f.group.Starts, max(f.group.Waiting, 1))
	case f.waitsForQueueRate():
		f.explainQueueRate(e)
	case len(f.group.Places) > 0:
		e.add("waits", "since %s for a slot in concurrency group %s; %s", explain.UTC(r.At), f.group.Name, f.slotHolders())
	default:
		e.add("waits", "since %s for a pod to claim it", explain.UTC(r.At))
		f.explainWorkers(e)
	}
}

// rateLimited reports whether the group's rate limit delays the run, and not its concurrency limit.
// While runs wait, the count of starts can briefly be below the limit.
func (f *Facts) rateLimited() bool {
	rate := f.groupRate()
	return !rate.IsZero() && (f.group.Starts >= rate.Starts || f.group.Waiting > 0 && len(f.group.Places) < f.groupLimit())
}

// slotHolders lists the runs that hold the slots of the job's concurrency group.
func (f *Facts) slotHolders() string {
	const shown = 5
	var list []string
	for _, p := range f.group.Places[:min(len(f.group.Places), shown)] {
		list = append(list, cmp.Or(p.Job, "a job outside your scope")+" on "+cmp.Or(p.Pod, p.Session))
	}
	text := strings.Join(list, ", ")
	if more := len(f.group.Places) - shown; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%d of %d slots are in use, by %s", len(f.group.Places), f.groupLimit(), text)
}

// queuePosition returns the run's position, starting at 1, among the job's waiting runs. They start
// in the order of the Pending list.
func (f *Facts) queuePosition() int {
	n := 0
	for i := range f.job.Pending {
		r := &f.job.Pending[i]
		if explain.IsWaiting(r) {
			n++
		}
		if r == f.run {
			break
		}
	}
	return n
}

// claimOrderNote describes a session's position in the claim order.
func (f *Facts) claimOrderNote(session string) string {
	i := slices.IndexFunc(f.order, func(t core.Turn) bool { return t.Session == session })
	switch {
	case f.orderIsLater: // the claim may have followed the order for the previous second
		return ""
	case i == 0:
		return "; first in the claim order"
	case i > 0:
		return fmt.Sprintf("; number %d in the claim order, because the earlier pods did not claim it in time", i+1)
	}
	return ""
}

// relativeToDue describes how long before or after the due time t is.
func relativeToDue(t, due time.Time) string {
	switch d := t.Sub(due); {
	case d < 0:
		return explain.Round(-d).String() + " before it was due"
	case d > 0:
		return explain.Round(d).String() + " after it was due"
	}
	return "on time"
}

// backpressure is [explain.Backpressure] for the fire time being explained.
func (f *Facts) backpressure() string {
	if !explain.BlockedByDownstream(&f.job) && (f.blocking() != nil || f.run != nil && !explain.IsAssigned(f.run)) {
		return "" // a queued run already counts as live
	}
	return explain.Backpressure(&f.job)
}

// params adds the parameter values of a run, if it has any.
func (e *Explanation) params(values core.ParamValues) {
	if !values.IsZero() {
		e.add("params", "%s", values)
	}
}
