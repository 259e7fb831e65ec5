package core

import (
	"cmp"
	"io"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// A Run describes a claimed trigger to its handler. It is a plain value, so a test can construct a
// Run and call the handler directly.
type Run struct {
	Trigger

	Nominal time.Time `json:"nominal,omitzero"` // original fire time of a backfilled run, or the time of the RunNow request; zero for scheduled runs
	Attempt int       `json:"attempt"`          // attempt number, starting at 1
	Token   uint64    `json:"token"`            // fencing token; increases with every claim of this job, so other systems can reject older tokens
	Cause   Cause     `json:"cause"`
	After   Trigger   `json:"after,omitzero"` // the upstream run that triggered this run (see [jobtype.Job.OnSuccess])

	// LastAttempt tells a handler that an error will not be retried, because no retry is left or the
	// next one would miss the task's deadline. A snooze or an interruption can still cause another
	// attempt. The value is computed when the attempt is claimed, so a run can also end after an
	// attempt for which it was false, for example one that lasts until the deadline.
	LastAttempt bool `json:"-"`

	// LastSuccess is the latest fire time whose run succeeded, however many runs have failed since.
	// A handler can use it to process everything that has happened since its last success. It is
	// zero if no run has succeeded. Backfills, runs created by [Scheduler.RunWith] and runs with other
	// parameter values than the defaults do not count.
	LastSuccess time.Time `json:"last_success,omitzero"`

	// Checkpoint is the value that a handler of this job last passed to [Run.SaveCheckpoint], as of
	// the time when this attempt was claimed. In a [RunStatus], it equals [JobStatus.Checkpoint].
	Checkpoint Payload `json:"-"`

	Handler string            `json:"handler"`
	Payload Payload           `json:"payload,omitzero"`
	Queue   string            `json:"queue,omitempty"`
	Labels  map[string]string `json:"labels,omitempty"` // shared between runs; must not be modified
	Timeout time.Duration     `json:"-"`                // [jobtype.Job.Timeout], after which the context is cancelled; 0 means no limit

	// Params has a valid value for each of DeclaredParams, which is a copy of [jobtype.Job.Params]. In a
	// [RunStatus], only a manual run has values, and DeclaredParams is nil.
	Params         ParamValues `json:"params,omitzero"`
	DeclaredParams []Param     `json:"-"`

	Pod     string    `json:"pod"`
	Session string    `json:"session"`
	Claimed time.Time `json:"claimed"` // by the backend's clock

	keyFire   clock.Micros // 0 means Fire
	log       *slog.Logger
	out       io.Writer
	scheduler *Scheduler // nil if a test has constructed the Run
}

// IdempotencyKey returns a key with which another system can recognize repeated work. For a job, it is
// the [jobtype.Trigger.String] of the run. A task keeps the key of its first attempt, even after
// [Scheduler.RetryTask] or [Scheduler.RescheduleTask]. The key changes if the task's ID is enqueued
// again and is not a duplicate, as with [Task.Debounce].
//
// Call it only on the Run that a handler receives. For any other Run, it returns the trigger.
func (r Run) IdempotencyKey() string {
	trigger := r.Trigger
	if r.keyFire != 0 {
		trigger.Fire = r.keyFire.Time()
	}
	return trigger.String()
}

// Logger returns a logger that adds the attributes "job", "fire", "attempt" and "token" to each
// record and writes to the pod's log.
func (r Run) Logger() *slog.Logger {
	l := cmp.Or(r.log, slog.Default())
	return l.With(slog.String("job", r.Job), slog.Time("fire", r.Fire), slog.Int("attempt", r.Attempt), slog.Uint64("token", r.Token))
}

// LogValue implements [slog.LogValuer]. It identifies the run and omits the payload.
func (r Run) LogValue() slog.Value {
	return slog.GroupValue(slog.String("job", r.Job), slog.Time("fire", r.Fire), slog.Int("attempt", r.Attempt), slog.Uint64("token", r.Token))
}

// Output returns a writer for the run's output. The last 16 KiB of output are stored with the run's
// outcome, and [Options.OpenOutput] receives all of it. To read the output during the run, call
// [Scheduler.Output]. The writer is safe for concurrent use and never returns an error.
func (r Run) Output() io.Writer {
	if r.out == nil {
		return io.Discard
	}
	return r.out
}
