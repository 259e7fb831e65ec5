package validate

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
)

// CheckEndsInFuture checks an optional end time.
func CheckEndsInFuture(until time.Time, now clock.Micros) error {
	if until.IsZero() || clock.FromTime(until) > now {
		return nil
	}
	return ErrInThePast("until", until)
}

// ErrInThePast returns the error for a field whose time has passed.
func ErrInThePast(field string, t time.Time) error {
	return &storetype.FieldError{Field: field, Problem: t.Format(time.RFC3339) + " is in the past", Remedy: "use a future time, or omit it"}
}
