package explain

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/termtext"
)

// An Attempt describes how one attempt of a run ended. Unlike [jobtype.Attempt], it can also describe
// the final attempt.
type Attempt struct {
	Number         int
	Kind           core.OutcomeKind
	Snoozed        bool // the handler postponed the run; Kind then has no meaning
	Pod            string
	Started, Ended time.Time
	Why            string // why the attempt was cancelled or abandoned
	Error, Output  string
	Wrote          int64     // total bytes of output; 0 if unknown
	Retry          time.Time // earliest start of the next attempt; zero for the final attempt
}

// AttemptOf converts an earlier attempt from a run's history to an [Attempt].
func AttemptOf(a *jobtype.Attempt) Attempt {
	t := Attempt{
		Number: a.Number, Kind: a.Kind, Snoozed: a.Snoozed, Pod: a.Pod, Started: a.Started, Ended: a.Ended, Error: a.Error, Output: a.Output, Retry: a.Retry,
	}
	if a.Snoozed && strings.HasPrefix(a.Error, "snoozed for ") {
		t.Error = "" // the text of an unwrapped core.Snooze only repeats Result and Retry
	}
	return t
}

// Result returns one word for how the attempt ended, such as "failed" or "snoozed".
func (a *Attempt) Result() string {
	if a.Snoozed {
		return "snoozed"
	}
	return a.Kind.String()
}

// IsSnoozed reports whether the attempt before the run's current one ended with [core.Snooze].
func IsSnoozed(r *core.RunStatus) bool {
	return len(r.Attempts) > 0 && r.Attempts[len(r.Attempts)-1].Snoozed
}

// String describes how the attempt ended, for example "failed after 12ms on worker: exec /bin/sh:
// exit status 3".
func (a *Attempt) String() string {
	text := a.Result()
	if !a.Started.IsZero() {
		text += fmt.Sprintf(" after %v", Round(max(0, a.Ended.Sub(a.Started))))
	}
	if a.Pod != "" {
		text += " on " + a.Pod
	}
	return JoinNonEmpty(": ", text, a.Why, Brief(a.Error))
}

// Next describes when the following attempt starts or started.
func (a *Attempt) Next(now time.Time) string {
	if left := a.Retry.Sub(now); left > 0 {
		return fmt.Sprintf("attempt %d starts in %v, at %s", a.Number+1, left.Round(100*time.Millisecond), UTC(a.Retry))
	}
	return fmt.Sprintf("attempt %d was due at %s", a.Number+1, UTC(a.Retry))
}

// CutNote is like the function [CutNote]. The store does not have the size of an earlier attempt's output,
// so output that fills one of the limits in [jobtype.Attempt] counts as cut.
func (a *Attempt) CutNote() string {
	if n := len(a.Output); a.Wrote == 0 && (n > 256-utf8.UTFMax && n <= 256 || n > 1024-utf8.UTFMax && n <= 1024) {
		return fmt.Sprintf("last %d bytes of the output", n)
	}
	return CutNote(a.Output, a.Wrote)
}

// Tail is like the function [Tail].
func (a *Attempt) Tail() string {
	if a.CutNote() != "" {
		return termtext.TrimCut(a.Output)
	}
	return a.Output
}

// Details returns the last lines of the attempt's output, including the stack trace of a panic. If
// the output has more than most lines, an extra first line reports how many were omitted.
func (a *Attempt) Details(most int, format termtext.Format) []string {
	lines, cut := FormatOutput(a.Tail(), most, format)
	if cut > 0 {
		lines = append([]string{fmt.Sprintf("... %d earlier lines omitted", cut)}, lines...)
	}
	return lines
}

// IsWaiting reports whether a run is queued or is waiting for another attempt.
func IsWaiting(r *core.RunStatus) bool {
	return r.State == core.RunQueued || r.State == core.RunWaiting
}
