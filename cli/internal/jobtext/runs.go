package jobtext

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// LiveRemark returns the text of the REMARK column for a run that has not ended.
func LiveRemark(r *core.RunStatus) string {
	text := explain.NonEmpty(r.Params.String())
	text = append(text, explain.NonEmpty(explain.Backfilled(r.Cause, r.Nominal))...)
	switch {
	case r.Cancel != "":
		text = append(text, "is being cancelled: "+r.Cancel)
	case r.State == core.RunWaiting:
		text = append(text, "until "+explain.UTC(r.At))
	}
	if n := len(r.Attempts); n > 0 {
		a := explain.AttemptOf(&r.Attempts[n-1])
		text = append(text, fmt.Sprintf("attempt %d %s", a.Number, WithCause(a.Result(), a.Error, a.Tail())))
	}
	return strings.Join(text, "; ")
}

// OutcomeRemark returns the text of the REMARK column for an outcome.
func OutcomeRemark(o core.Outcome) string {
	text := explain.NonEmpty(o.Params.String())
	text = append(text, explain.NonEmpty(explain.Backfilled(o.Cause, o.Nominal))...)
	if o.Count > 1 {
		text = append(text, fmt.Sprintf("%d fire times, through %s", o.Count, explain.UTC(o.Through)))
	}
	text = append(text, explain.NonEmpty(o.Reason)...)
	if o.Kind == core.Succeeded && len(text) > 0 {
		o.Output = "" // the remark is more useful than the output of a successful run
	}
	return WithCause(strings.Join(text, ": "), o.Error, explain.Tail(o.Output, o.Wrote))
}

// WithCause appends an error and the last line of output to text. Most programs print the cause of
// a failure on their last line.
func WithCause(text, err, output string) string {
	parts := explain.NonEmpty(text)
	parts = append(parts, explain.NonEmpty(explain.Brief(err))...)
	if last, _ := explain.OutputLines(output, 1); len(last) > 0 && !strings.Contains(explain.Printable(err), strings.TrimSpace(last[0])) {
		parts = append(parts, explain.NonEmpty(explain.Brief(last[0]))...)
	}
	return strings.Join(parts, ": ")
}

// AttemptsOf returns the attempts of a finished run. The list is empty if the run never started.
func AttemptsOf(o *core.Outcome) []explain.Attempt {
	var list []explain.Attempt
	for _, a := range o.Attempts.All() {
		list = append(list, explain.AttemptOf(&a))
	}
	if o.Attempt == 0 || o.Started.IsZero() && o.Pod == "" && o.Error == "" && o.Output == "" && o.Kind != core.Succeeded {
		return list
	}
	return append(list, explain.Attempt{
		Number: o.Attempt, Kind: o.Kind, Pod: o.Pod, Started: o.Started, Ended: o.Ended, Why: o.Reason, Error: o.Error, Output: o.Output, Wrote: o.Wrote,
	})
}

// MaxOutputLines is the number of output lines that a table shows for one attempt.
const MaxOutputLines = 10
