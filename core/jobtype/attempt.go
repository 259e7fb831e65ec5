package jobtype

import (
	"encoding/json"
	"fmt"
	"time"
)

// An Attempt describes one unsuccessful execution of a run. It is recorded when a retry is
// scheduled.
type Attempt struct {
	Number  int         `json:"number"`
	Kind    OutcomeKind `json:"kind"`             // Failed, TimedOut or Lost; Cancelled if Snoozed is true
	Snoozed bool        `json:"snoozed,omitzero"` // the handler postponed the run with core.Snooze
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

// Size returns the bytes of memory that the attempts use.
func (a Attempts) Size() int { return len(a.text) }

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
	*a = AttemptsOf(list)
	return nil
}

// AttemptsOf is the inverse of [Attempts.All].
func AttemptsOf(list []Attempt) Attempts {
	if len(list) == 0 {
		return Attempts{}
	}
	text, err := json.Marshal(list)
	if err != nil {
		panic(fmt.Sprintf("core: attempts: %v", err)) // unreachable: strings, numbers and stored times always encode
	}
	return Attempts{string(text)}
}
