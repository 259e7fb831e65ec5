package admintype

import (
	"time"

	"github.com/belfry-io/belfry/core/jobtype"
)

// A Hold stops new starts in one queue or in the whole fleet. That includes retries, manual
// runs, downstream runs and tasks, which wait. Runs in progress continue, and no job's own pause
// changes. Unless the hold is strict, monitoring jobs continue too (see core.Job.IsMonitoring).
//
// Fire times that pass during a hold are late when it ends, so each job's misfire policy applies to
// them.
type Hold struct {
	Queue  string    `json:"queue,omitempty"` // empty for the whole fleet
	Reason string    `json:"reason"`
	Until  time.Time `json:"until,omitzero"` // zero means until admin.Client.EndHold is called

	// Strict also stops the monitoring jobs. A hold is always strict if it was restored from a backup.
	Strict bool `json:"strict,omitempty"`

	// The Scheduler sets these fields.
	Since time.Time `json:"since,omitzero"`
	By    string    `json:"by,omitempty"`
}

// A HoldPeriod is the time for which a [Hold] was in effect.
type HoldPeriod struct {
	Queue  string    `json:"queue,omitempty"` // empty for the whole fleet
	Strict bool      `json:"strict,omitempty"`
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
}

// A Cordon stops the pods with a given name from starting runs. The other pods take over their
// share. A cordon outlasts a restart of the pod.
type Cordon struct {
	Pod    string    `json:"pod"`
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since"`
	By     string    `json:"by,omitempty"`
}

// An Override controls all tasks and jobs of a group, or all tasks of a queue, without editing them. It
// names either a Group or a Queue. Limit, Rate and Hold are separate settings, each with its own end.
type Override struct {
	Group string `json:"group,omitempty"`
	Queue string `json:"queue,omitempty"`

	// Limit replaces the GroupLimit of the group's tasks and jobs. core.Task.Ordered tasks still run one at a time.
	Limit int `json:"limit,omitempty"`

	// Rate replaces the GroupRate of the group's tasks and jobs. For a queue, it limits the starts of tasks
	// on all pods together, in addition to the limits of their groups. Those starts are spread evenly
	// over time, and the groups take turns.
	Rate jobtype.Rate `json:"rate,omitzero"`

	// Hold stops all new attempts in the group, including retries. To hold a queue, use admin.Client.Hold.
	Hold bool `json:"hold,omitempty"`

	Until  time.Time `json:"until,omitzero"` // zero means until core.Scheduler.ClearOverride is called
	Reason string    `json:"reason,omitempty"`

	// The Scheduler sets these fields.
	Since time.Time `json:"since,omitzero"`
	By    string    `json:"by,omitempty"`

	// A Limit or Rate is temporary if it has an Until, and otherwise lasting. A temporary value suspends
	// the lasting value, whichever was set first. The Scheduler sets these fields to the suspended value,
	// which applies when the temporary value expires or is cleared.
	ThenLimit int          `json:"then_limit,omitempty"`
	ThenRate  jobtype.Rate `json:"then_rate,omitzero"`
}

// Covers reports whether the hold applies to the queue.
func (h *Hold) Covers(queue string) bool { return h.Queue == "" || h.Queue == queue }
