package jobtype

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
)

// An Outcome records how a run ended or why a fire time was skipped. Consecutive fire times that
// were skipped for the same reason share one Outcome.
type Outcome struct {
	Trigger

	Through time.Time   `json:"through,omitzero"` // last fire time of a skipped range; zero for a single fire time
	Count   int         `json:"count"`            // number of fire times covered; 1 unless this is a range
	Kind    OutcomeKind `json:"kind"`
	Nominal time.Time   `json:"nominal,omitzero"` // set for manual triggers; see core.Run.Nominal
	Attempt int         `json:"attempt,omitempty"`
	Token   uint64      `json:"token,omitempty"`
	Cause   Cause       `json:"cause"`
	Work    Work        `json:"work,omitzero"`
	Pod     string      `json:"pod,omitempty"`
	Session string      `json:"session,omitempty"`
	Started time.Time   `json:"started,omitzero"`
	Ended   time.Time   `json:"ended"`
	Reason  string      `json:"reason,omitempty"` // reason for a skip or cancellation, such as "paused by ann: freeze" or "replaced"
	Error   string      `json:"error,omitempty"`  // error message, truncated to 1 KiB
	Output  string      `json:"output,omitempty"` // last 16 KiB of the handler's output
	Wrote   int64       `json:"wrote,omitempty"`  // total bytes of output; 0 if unknown, even if Output is set

	Params   ParamValues `json:"params,omitzero"`   // the values of a manual run; zero for other runs, which use the defaults
	Attempts Attempts    `json:"attempts,omitzero"` // up to ten attempts that preceded the final attempt, oldest first
}

// String returns the outcome's trigger and kind as text.
func (o Outcome) String() string {
	if o.Count > 1 {
		return fmt.Sprintf("%s..%s %s (%d)", o.Trigger, o.Through.UTC().Format(time.RFC3339Nano), o.Kind, o.Count)
	}
	return fmt.Sprintf("%s %s", o.Trigger, o.Kind)
}

// OnRequest reports whether the outcome describes fire times that a user skipped with
// core.Scheduler.Skip. It normally checks the outcome's Reason field, but job listings omit that
// field. OnRequest therefore also returns true for any fire time that was skipped in advance.
func (o *Outcome) OnRequest() bool {
	if o.Kind != SkippedMisfire {
		return false
	}
	inAdvance := o.Ended.Before(o.Fire) || o.Ended.Before(o.Through)
	return strings.HasPrefix(o.Reason, SkipReasonPrefix) || inAdvance
}

// OutcomeKind classifies an [Outcome]. Every fire time eventually gets an outcome of one of these
// kinds.
type OutcomeKind uint8

// Outcome kinds.
const (
	Succeeded      OutcomeKind = iota + 1
	Failed                     // the handler returned an error and no retries were left
	TimedOut                   // Job.Timeout elapsed and no retries were left
	Cancelled                  // cancelled by Cancel or OverlapReplace, or the job was deleted while the trigger was waiting
	Lost                       // the pod died and the job's Recover policy allowed no further attempt
	SkippedMisfire             // not claimed in time, or dropped by a skip, pause, edit or deletion
	SkippedOverlap             // an earlier run was still active, or a cycle of chained jobs was stopped
)

// String returns the kind's name.
func (k OutcomeKind) String() string { return format.EnumString("outcome", outcomeNames, uint8(k)) }

// MarshalText returns the kind's name.
func (k OutcomeKind) MarshalText() ([]byte, error) {
	return format.EnumText("outcome", outcomeNames, uint8(k))
}

// UnmarshalText parses the name of an outcome kind.
func (k *OutcomeKind) UnmarshalText(b []byte) error {
	v, err := format.EnumValue("outcome", outcomeNames[1:], b)
	*k = OutcomeKind(v + 1)
	return err
}

// IsFailure reports whether the run failed, timed out or was lost.
func (k OutcomeKind) IsFailure() bool { return k == Failed || k == TimedOut || k == Lost }

//nolint:gochecknoglobals // constant table
var outcomeNames = []string{"", "succeeded", "failed", "timed-out", "cancelled", "lost", "skipped-misfire", "skipped-overlap"}
