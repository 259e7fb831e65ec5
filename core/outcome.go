package core

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/step"
)

// An Outcome records how a run ended or why a fire time was skipped. Consecutive fire times that
// were skipped for the same reason share one Outcome.
type Outcome struct {
	Trigger

	Through time.Time   `json:"through,omitzero"` // last fire time of a skipped range; zero for a single fire time
	Count   int         `json:"count"`            // number of fire times covered; 1 unless this is a range
	Kind    OutcomeKind `json:"kind"`
	Nominal time.Time   `json:"nominal,omitzero"` // set for manual triggers; see [Run.Nominal]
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
func (k OutcomeKind) String() string { return step.OutcomeKind(k).String() }

// MarshalText returns the kind's name.
func (k OutcomeKind) MarshalText() ([]byte, error) { return step.OutcomeKind(k).MarshalText() }

// UnmarshalText parses the name of an outcome kind.
func (k *OutcomeKind) UnmarshalText(b []byte) error { return (*step.OutcomeKind)(k).UnmarshalText(b) }

// Counts records how many of a job's fire times are pending and how many ended with each kind of
// outcome. Counting starts when the job is created. The Fires field is the total, and always equals
// the sum of the other fields.
type Counts struct {
	Fires          uint64 `json:"fires"`
	Pending        uint64 `json:"pending"` // running, queued, or waiting for a retry
	Succeeded      uint64 `json:"succeeded"`
	Failed         uint64 `json:"failed"`
	TimedOut       uint64 `json:"timed_out"`
	Cancelled      uint64 `json:"cancelled"`
	Lost           uint64 `json:"lost"`
	SkippedMisfire uint64 `json:"skipped_misfire"`
	SkippedOverlap uint64 `json:"skipped_overlap"`
}

// Balanced reports whether Fires equals the sum of the other counts, which means that every fire
// time is accounted for.
func (c Counts) Balanced() bool {
	outcomes := c.Succeeded + c.Failed + c.TimedOut + c.Cancelled + c.Lost + c.SkippedMisfire + c.SkippedOverlap
	return c.Fires == c.Pending+outcomes
}

// An Attempt describes one unsuccessful execution of a run. It is recorded when a retry is
// scheduled.
type Attempt struct {
	Number  int         `json:"number"`
	Kind    OutcomeKind `json:"kind"`             // Failed, TimedOut or Lost; Cancelled if Snoozed is true
	Snoozed bool        `json:"snoozed,omitzero"` // the handler postponed the run with [Snooze]
	Pod     string      `json:"pod,omitempty"`
	Session string      `json:"session,omitempty"`
	Started time.Time   `json:"started,omitzero"` // zero if the start time is unknown because the pod died
	Ended   time.Time   `json:"ended"`
	Error   string      `json:"error,omitempty"`  // start of the error message, or the reason why the attempt was declared lost
	Output  string      `json:"output,omitempty"` // end of the handler's output: 1 KiB for the latest attempt, 256 bytes for older attempts
	Retry   time.Time   `json:"retry,omitzero"`   // earliest start of the next attempt
}

// Attempts is a run's retry history: the attempts that came before the final attempt. Call
// [Attempts.All] to get them as a slice.
//
// Attempts is a struct because a slice field would prevent [Outcome] and [Event] values from being
// compared or used as map keys.
type Attempts struct{ text string } // a JSON array, or "" if there are no attempts

// attemptList is the inverse of [Attempts.All].
func attemptList(list []Attempt) Attempts {
	if len(list) == 0 {
		return Attempts{}
	}
	text, err := json.Marshal(list)
	if err != nil {
		panic(fmt.Sprintf("core: attempts: %v", err)) // unreachable: strings, numbers and stored times always encode
	}
	return Attempts{string(text)}
}

// All returns the attempts, oldest first.
func (a Attempts) All() []Attempt {
	if a.text == "" {
		return nil
	}
	var list []Attempt
	if err := json.Unmarshal([]byte(a.text), &list); err != nil {
		panic(fmt.Sprintf("core: attempts: %v", err)) // unreachable: attemptList produced the JSON
	}
	return list
}

// MarshalJSON encodes the attempts as a JSON array.
func (a Attempts) MarshalJSON() ([]byte, error) {
	if a.text == "" {
		return []byte("[]"), nil
	}
	return []byte(a.text), nil
}

// UnmarshalJSON decodes a JSON array of attempts.
func (a *Attempts) UnmarshalJSON(b []byte) error {
	var list []Attempt
	if err := json.Unmarshal(b, &list); err != nil {
		return fmt.Errorf("attempts: %w", err)
	}
	*a = attemptList(list)
	return nil
}

// OnRequest reports whether the outcome describes fire times that a user skipped with
// [Scheduler.Skip]. It normally checks the outcome's Reason field, but job listings omit that
// field. OnRequest therefore also returns true for any fire time that was skipped in advance.
func (o *Outcome) OnRequest() bool {
	if o.Kind != SkippedMisfire {
		return false
	}
	inAdvance := o.Ended.Before(o.Fire) || o.Ended.Before(o.Through)
	return strings.HasPrefix(o.Reason, step.SkipReasonPrefix) || inAdvance
}
