package explain

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// BackfilledTime returns the original fire time of a backfill run. It returns the zero time for any
// other run.
func BackfilledTime(cause core.Cause, nominal time.Time) time.Time {
	if cause != core.CauseBackfill {
		return time.Time{}
	}
	return nominal
}

// Backfilled returns a table cell with the original fire time of a backfill run. It returns "" for
// any other run.
func Backfilled(cause core.Cause, nominal time.Time) string {
	t := BackfilledTime(cause, nominal)
	if t.IsZero() {
		return ""
	}
	return "for " + Instant(t)
}
