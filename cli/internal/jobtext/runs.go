package jobtext

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// LiveRemark returns the text of the REMARK column for a run that has not ended.
func LiveRemark(r *core.RunStatus) string {
	parts := []string{r.Params.String(), explain.Backfilled(r.Cause, r.Nominal)}
	switch {
	case r.Cancel != "":
		parts = append(parts, "is being cancelled: "+r.Cancel)
	case r.State == core.RunWaiting:
		parts = append(parts, "until "+explain.UTC(r.At))
	}
	if n := len(r.Attempts); n > 0 {
		a := explain.AttemptOf(&r.Attempts[n-1])
		parts = append(parts, fmt.Sprintf("attempt %d %s", a.Number, WithCause(a.Result(), a.Error, a.Tail())))
	}
	return explain.JoinNonEmpty("; ", parts...)
}

// OutcomeRemark returns the text of the REMARK column for an outcome.
func OutcomeRemark(o core.Outcome) string {
	var span string
	if o.Count > 1 {
		span = fmt.Sprintf("%d fire times, through %s", o.Count, explain.UTC(o.Through))
	}
	text := explain.JoinNonEmpty(": ", o.Params.String(), explain.Backfilled(o.Cause, o.Nominal), span, o.Reason)
	if o.Kind == core.Succeeded && text != "" {
		o.Output = "" // the remark is more useful than the output of a successful run
	}
	return WithCause(text, o.Error, explain.Tail(o.Output, o.Wrote))
}

// OutcomeText returns the kind of an outcome, followed by its [OutcomeRemark].
func OutcomeText(o *core.Outcome) string { return WithCause(o.Kind.String(), OutcomeRemark(*o), "") }

// WithCause appends an error and the last line of output to text. Most programs print the cause of
// a failure on their last line.
func WithCause(text, err, output string) string {
	last := explain.LastLine(output)
	if strings.Contains(explain.Printable(err), strings.TrimSpace(last)) {
		last = ""
	}
	return explain.JoinNonEmpty(": ", text, explain.Brief(err), explain.Brief(last))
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
