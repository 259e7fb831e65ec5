package web

import (
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
)

// A runRow is a run in the list of recent runs, without its output and its earlier attempts. A live
// run has a State instead of a Kind and an end.
type runRow struct {
	core.Outcome

	Kind   core.OutcomeKind `json:"kind,omitempty"`
	Ended  time.Time        `json:"ended,omitzero"`
	State  string           `json:"state,omitempty"`
	Manual bool             `json:"manual,omitempty"` // see isManual

	ErrorSpans []termtext.Span `json:"error_spans,omitempty"` // Error as a terminal would show it
	LastLine   string          `json:"last_line,omitempty"`   // of a failed run's output, while the job's history has it
}

func runRowOf(o *core.Outcome, state string) runRow {
	row := runRow{Outcome: *o, Kind: o.Kind, Ended: o.Ended, State: state, Manual: isManual(o), ErrorSpans: termtext.Spans(o.Error)}
	if !strings.Contains(o.Error, o.Output) {
		row.LastLine = o.Output // see historyOf
	}
	row.Output, row.Attempts = "", jobtype.Attempts{}
	if row.Manual {
		row.Cause = core.CauseManual // the store keeps no cause for a success without output
	}
	return row
}

// outcomeSoFar describes a live run, so that one filter applies to all runs.
func outcomeSoFar(r *core.RunStatus) *core.Outcome {
	o := &core.Outcome{Trigger: r.Trigger, Count: 1, Nominal: r.Nominal, Attempt: r.Attempt, Cause: r.Cause, Pod: r.Pod, Session: r.Session, Params: r.Params}
	if !explain.IsWaiting(r) {
		o.Started = r.Claimed
	}
	if r.After.Job != "" {
		o.Reason = explain.UpstreamReason(r.After)
	}
	if n := len(r.Attempts); n > 0 {
		o.Error = r.Attempts[n-1].Error
	}
	return o
}

// isManual reports whether a client has asked for the job to run now. The cause does not show that,
// because downstream runs have the same cause.
func isManual(o *core.Outcome) bool {
	return explain.IsManual(o.Fire) && o.Cause != core.CauseBackfill && explain.ReasonOf(o).Upstream.Job == ""
}
