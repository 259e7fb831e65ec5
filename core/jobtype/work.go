package jobtype

import "github.com/belfry-io/belfry/core/internal/format"

// A Work specifies whether a run does its job's regular work. Only such runs affect
// core.JobStatus.FailureStreak, core.JobStatus.LastSuccess and core.LabelSuccessWithin. Every run starts the
// job's downstream jobs, whatever its Work.
type Work uint8

// MarshalText returns the result of String.
func (w Work) MarshalText() ([]byte, error) { return []byte(w.String()), nil }

// UnmarshalText parses the result of String.
func (w *Work) UnmarshalText(b []byte) error { return format.UnmarshalEnum(w, "work", workNames, b) }

// These are the kinds of work.
const (
	// RegularWork is done by every run that is neither CustomWork nor PastWork.
	RegularWork Work = iota

	// CustomWork is done by a run with a custom payload, or with other parameter values than the
	// defaults. For a job that only runs manually, any parameter values are regular. A run with a
	// custom payload is a task of its own, so only the original job's status marks it.
	CustomWork

	// PastWork is done by a backfilled run, or a run downstream of one, for a time before the job's
	// latest fire time. While the job is failing, that limit is the time of its latest failure.
	PastWork
)

//nolint:gochecknoglobals // constant table
var workNames = []string{"regular", "custom", "past"}

// String returns the name of the kind of work.
func (w Work) String() string { return format.EnumString("work", workNames, uint8(w)) }
