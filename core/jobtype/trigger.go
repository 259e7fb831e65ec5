package jobtype

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
)

// A Trigger identifies one fire time of a job. Each trigger is claimed only once. [Trigger.String]
// returns the same value for every attempt of a run. See also core.Run.IdempotencyKey.
type Trigger struct {
	Job  string    `json:"job"`
	Fire time.Time `json:"fire"` // in UTC; a whole millisecond for scheduled triggers, and never for manual triggers
}

// String returns the trigger in the format "job@2026-01-02T03:04:05Z".
func (t Trigger) String() string { return t.Job + "@" + t.Fire.UTC().Format(time.RFC3339Nano) }

// Cause is the reason why a trigger was created.
type Cause uint8

// Trigger causes.
const (
	CauseSchedule Cause = iota // the fire time was due
	CauseMisfire               // the fire time was missed, and the misfire policy ran it late
	CauseManual                // requested with RunNow
	CauseBackfill              // requested with Backfill
)

// String returns the cause's name.
func (c Cause) String() string { return format.EnumString("cause", causeNames, uint8(c)) }

// MarshalText returns the cause's name.
func (c Cause) MarshalText() ([]byte, error) { return format.EnumText("cause", causeNames, uint8(c)) }

// UnmarshalText parses the name of a cause.
func (c *Cause) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(c, "cause", causeNames, b)
}

//nolint:gochecknoglobals // constant table
var causeNames = []string{"schedule", "misfire", "manual", "backfill"}
