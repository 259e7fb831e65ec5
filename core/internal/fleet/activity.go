package fleet

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// OverdueAfter is core.OverdueAfter.
const OverdueAfter = 5 * time.Second

// An Activity is the stored form of core.Activity, which documents the fields.
type Activity struct {
	ActivityClass

	Started      clock.Micros `json:"at,omitempty"`
	Longest      clock.Micros `json:"long,omitempty"`
	Succeeded    clock.Micros `json:"ok,omitempty"`
	WorkingSince clock.Micros `json:"since,omitempty"`
	Cleared      clock.Micros `json:"clear,omitempty"`
	Streak       Streak       `json:"fail,omitzero"`
	Crasher      string       `json:"crash,omitempty"`
}

// An ActivityClass selects the attempts that one Activity describes.
type ActivityClass struct {
	Queue   string `json:"q"`
	Handler string `json:"h"`
	Tasks   bool   `json:"t,omitempty"`
}

// A Streak is the stored form of core.FailedAttempts.
type Streak struct {
	Count     int          `json:"n"`
	First     clock.Micros `json:"from"`
	Last      clock.Micros `json:"to"`
	Fresh     int          `json:"new,omitempty"`
	LastFresh clock.Micros `json:"newat,omitempty"`
	Tasks     []FailedTask `json:"ex,omitempty"` // heartbeats share the slice, so it is replaced instead of modified
}

// A FailedTask is the stored form of core.FailingTask.
type FailedTask struct {
	ID    string       `json:"id"`
	Since clock.Micros `json:"at"`
}
