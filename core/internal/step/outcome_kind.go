package step

import "github.com/belfry-io/belfry/core/internal/format"

// OutcomeKind classifies an [Outcome].
type OutcomeKind uint8

// Outcome kinds.
const (
	Succeeded OutcomeKind = iota + 1
	Failed
	TimedOut
	Cancelled
	Lost
	SkippedMisfire
	SkippedOverlap
)

//nolint:gochecknoglobals // constant table
var outcomeNames = []string{"", "succeeded", "failed", "timed-out", "cancelled", "lost", "skipped-misfire", "skipped-overlap"}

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

// Cause is the reason why a trigger was created.
type Cause uint8

// Trigger causes.
const (
	CauseSchedule Cause = iota
	CauseMisfire
	CauseManual
	CauseBackfill
)

//nolint:gochecknoglobals // constant table
var causeNames = []string{"schedule", "misfire", "manual", "backfill"}

// String returns the cause's name.
func (c Cause) String() string { return format.EnumString("cause", causeNames, uint8(c)) }

// MarshalText returns the cause's name.
func (c Cause) MarshalText() ([]byte, error) { return format.EnumText("cause", causeNames, uint8(c)) }

// UnmarshalText parses the name of a cause.
func (c *Cause) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(c, "cause", causeNames, b)
}
