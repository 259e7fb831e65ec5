package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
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

// claimOrderNote describes a session's position in the claim order.
func (f *Facts) claimOrderNote(session string) string {
	i := slices.IndexFunc(f.order, func(t admin.Turn) bool { return t.Session == session })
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

// params adds the parameter values of a run, if it has any.
func (e *Explanation) params(values core.ParamValues) {
	if !values.IsZero() {
		e.add("params", "%s", values)
	}
}
