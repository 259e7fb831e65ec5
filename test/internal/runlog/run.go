package runlog

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// An Attempt is one call of a handler.
type Attempt struct {
	Line // the start

	Pod    string    // the name of the process
	Ended  time.Time // zero if the handler has not returned
	Stored bool      // the store has confirmed the success
}

func (a *Attempt) String() string {
	return fmt.Sprintf("on %s at %s (attempt %d)", a.Pod, a.Time.UTC().Format("15:04:05.000"), a.Attempt)
}

// A Run holds the attempts at work that must be done once, ordered by attempt number and start time.
type Run []*Attempt

// Add returns the run with a line of a pod's log applied. The result ok is false if the line neither
// starts an attempt nor belongs to an attempt that the pod has started.
func (r Run) Add(pod string, line *Line) (_ Run, ok bool) {
	if line.Step == Start {
		return r.With(&Attempt{Line: *line, Pod: pod}), true
	}
	i := slices.IndexFunc(r, func(a *Attempt) bool { return a.Pod == pod && a.Attempt == line.Attempt })
	switch {
	case i < 0:
		return r, false
	case line.Step == End:
		r[i].Ended = line.Time
	case line.Step == Stored:
		r[i].Stored = true
	}
	return r, true
}

// With returns the run with one more attempt. Like append, it may reuse the memory of r.
func (r Run) With(attempt *Attempt) Run {
	r = append(r, attempt)
	slices.SortFunc(r, func(a, b *Attempt) int { return cmp.Or(cmp.Compare(a.Attempt, b.Attempt), a.Time.Compare(b.Time)) })
	return r
}

// Finished reports whether a handler has returned. Work that never finishes is missing.
func (r Run) Finished() bool {
	return slices.ContainsFunc(r, func(a *Attempt) bool { return !a.Ended.IsZero() })
}

// Stored reports whether the store has confirmed a success.
func (r Run) Stored() bool {
	return slices.ContainsFunc(r, func(a *Attempt) bool { return a.Stored })
}

// A RerunRule returns the reason why next must not follow previous, or "" if it may. Each test
// supplies the rule, because only the test knows which faults it has injected.
type RerunRule func(previous, next *Attempt) string

// AtMostOnce is the [RerunRule] that forbids every rerun.
func AtMostOnce(_, _ *Attempt) string { return "it may run only once" }

// AnyRerun is the [RerunRule] that adds nothing to the checks of [Run.Repeats].
func AnyRerun(_, _ *Attempt) string { return "" }

// Repeats describes each attempt that should not have started. Whatever the rule allows, no attempt
// may follow a stored success, and each must have a higher number and fencing token than the last.
func (r Run) Repeats(rule RerunRule) []string {
	var problems []string
	for i := 1; i < len(r); i++ {
		previous, next := r[i-1], r[i]
		if why := forbidsRerun(previous, next, rule); why != "" {
			problems = append(problems, fmt.Sprintf("%v started %v and %v, although %s", previous.Trigger, previous, next, why))
		}
	}
	return problems
}

func forbidsRerun(previous, next *Attempt, rule RerunRule) string {
	switch {
	case previous.Stored:
		return "its success was stored"
	case next.Attempt <= previous.Attempt || next.Token <= previous.Token:
		return "the attempt number or the fencing token did not increase"
	}
	return rule(previous, next)
}
