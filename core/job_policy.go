package core

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// Overlap is the policy that applies when a job is due but an earlier run of the job is still
// active. A run is active while it is running or waiting for a retry.
type Overlap uint8

// Overlap policies.
const (
	OverlapSkip    Overlap = iota // skip the new fire time with the outcome skipped-overlap (default)
	OverlapAllow                  // run concurrently; beyond 64 active runs, the fire time waits and the Misfire policy applies
	OverlapQueue                  // start after the earlier run; one fire time can wait, and further ones are skipped-overlap
	OverlapReplace                // cancel the earlier run and start once it has ended
)

// Recover is the policy for a run whose pod died.
type Recover uint8

// Recovery policies.
const (
	RecoverAuto    Recover = iota // RecoverRerun if the job has retries and no EveryPod, otherwise RecoverAbandon (default)
	RecoverRerun                  // rerun with a new fencing token, up to five times, so the handler starts at least once
	RecoverAbandon                // record the run as lost, so each attempt starts at most once
)

// Reruns reports whether the job's [Recover] policy repeats a run whose pod died or stopped.
func (j *Job) Reruns() bool { return j.internal().Reruns() }

// Claim is the policy that determines whether a pod may claim a trigger before its fire time.
// A job in a concurrency group is never claimed ahead, even with [ClaimAhead], because its run
// would hold a slot before it starts.
type Claim uint8

// Claim policies.
const (
	ClaimAuto  Claim = iota // ClaimAhead if the job fires more often than once a minute, otherwise ClaimAt (default)
	ClaimAhead              // claim up to 500 ms early to start on time; if the pod dies in between, the run is lost unless the Recover policy repeats it
	ClaimAt                 // claim at the fire time and start one commit later; if the pod dies before claiming, the run is delayed but not lost
)

// Disconnect is the policy that applies to a run when its pod cannot reach the store.
//
// The pod cannot tell a store outage from a network partition. If the cause is a partition, the
// other pods declare the disconnected pod dead after [Options.SessionTTL].
type Disconnect uint8

// Disconnect policies.
const (
	DisconnectContinue Disconnect = iota // keep running; the outcome is recorded unless another pod has taken over the run (default)
	DisconnectStop                       // cancel the handler's context before another pod can take over, so that attempts do not overlap
)

// Misfire is the policy for missed fire times, which are called misfires. A fire time is missed if
// no pod claims it in time. [Misfire.After] sets the allowed delay.
type Misfire struct {
	Mode  MisfireMode   `json:"mode,omitempty"`
	After time.Duration `json:"after,omitempty"` // misfire threshold; 0 means three times the job's interval, but at most 1 min or Until, and at least 5 s

	// Until limits how late a missed fire time may run. A missed fire time that is older than Until
	// is skipped. By default, there is no limit.
	Until time.Duration `json:"until,omitempty"`

	Limit int `json:"limit,omitempty"` // number of most recent misfires that MisfireAll runs, 1 to 1,000; 0 means 100
}

// MisfireMode selects which misfires run. See [Misfire].
type MisfireMode uint8

// Misfire modes.
const (
	MisfireOnce MisfireMode = iota // run the latest due fire time and record the others as skipped-misfire (default)
	MisfireSkip                    // record all misfires as skipped-misfire
	MisfireAll                     // run up to Limit misfires, oldest first
)

// Retry is the policy for retrying a run that failed or timed out. A retry keeps the run's trigger,
// but gets the next attempt number and a new fencing token.
//
// Retries use exponential backoff. The wait before the first retry is Delay. The wait doubles with
// each retry, up to a maximum of Cap. Jitter is the fraction by which each wait may vary. For
// example, a Jitter of 0.1 makes a wait up to 10% shorter or longer.
type Retry struct {
	Max    int           `json:"max,omitempty"`    // maximum number of retries after the first attempt, at most 1,000; 0 means none in a [Job], but [DefaultTaskRetries] in a [Task]
	Delay  time.Duration `json:"delay,omitempty"`  // delay before the first retry; 0 means 10 s
	Cap    time.Duration `json:"cap,omitempty"`    // maximum delay; 0 means 1 h, or Delay if that is longer
	Jitter float64       `json:"jitter,omitempty"` // fraction by which a delay may vary, 0 to 1; 0 means 0.1, and -1 means none
}

// MarshalJSON encodes the policy with durations as strings such as "1m30s".
func (m Misfire) MarshalJSON() ([]byte, error) { return m.internal().MarshalJSON() }

// UnmarshalJSON decodes the format written by MarshalJSON.
func (m *Misfire) UnmarshalJSON(b []byte) error {
	var decoded jobdef.Misfire
	if err := decoded.UnmarshalJSON(b); err != nil {
		return err
	}
	*m = publicMisfire(decoded)
	return nil
}

// MarshalJSON encodes the policy with durations as strings such as "1m30s".
func (r Retry) MarshalJSON() ([]byte, error) { return jobdef.Retry(r).MarshalJSON() }

// UnmarshalJSON decodes the format written by MarshalJSON.
func (r *Retry) UnmarshalJSON(b []byte) error { return (*jobdef.Retry)(r).UnmarshalJSON(b) }

// String returns the policy's name as written in job files.
func (o Overlap) String() string { return jobdef.Overlap(o).String() }

// MarshalText returns the policy's name.
func (o Overlap) MarshalText() ([]byte, error) { return jobdef.Overlap(o).MarshalText() }

// UnmarshalText parses a policy name.
func (o *Overlap) UnmarshalText(b []byte) error { return (*jobdef.Overlap)(o).UnmarshalText(b) }

// String returns the policy's name as written in job files.
func (r Recover) String() string { return jobdef.Recover(r).String() }

// MarshalText returns the policy's name.
func (r Recover) MarshalText() ([]byte, error) { return jobdef.Recover(r).MarshalText() }

// UnmarshalText parses a policy name.
func (r *Recover) UnmarshalText(b []byte) error { return (*jobdef.Recover)(r).UnmarshalText(b) }

// String returns the policy's name as written in job files.
func (c Claim) String() string { return jobdef.Claim(c).String() }

// MarshalText returns the policy's name.
func (c Claim) MarshalText() ([]byte, error) { return jobdef.Claim(c).MarshalText() }

// UnmarshalText parses a policy name.
func (c *Claim) UnmarshalText(b []byte) error { return (*jobdef.Claim)(c).UnmarshalText(b) }

// String returns the policy's name as written in job files.
func (d Disconnect) String() string { return jobdef.Disconnect(d).String() }

// MarshalText returns the policy's name.
func (d Disconnect) MarshalText() ([]byte, error) { return jobdef.Disconnect(d).MarshalText() }

// UnmarshalText parses a policy name.
func (d *Disconnect) UnmarshalText(b []byte) error { return (*jobdef.Disconnect)(d).UnmarshalText(b) }

// String returns the policy's name as written in job files.
func (m MisfireMode) String() string { return jobdef.MisfireMode(m).String() }

// MarshalText returns the policy's name.
func (m MisfireMode) MarshalText() ([]byte, error) { return jobdef.MisfireMode(m).MarshalText() }

// UnmarshalText parses a policy name.
func (m *MisfireMode) UnmarshalText(b []byte) error {
	return (*jobdef.MisfireMode)(m).UnmarshalText(b)
}
