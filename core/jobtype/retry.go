package jobtype

import (
	"encoding/json"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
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

type plainMisfire Misfire

type misfireJSON struct {
	plainMisfire
	After format.DurationText `json:"after,omitempty"`
	Until format.DurationText `json:"until,omitempty"`
}

// MarshalJSON encodes the policy with durations as strings such as "1m30s".
func (m Misfire) MarshalJSON() ([]byte, error) {
	return json.Marshal(misfireJSON{plainMisfire(m), format.DurationText(m.After), format.DurationText(m.Until)})
}

// UnmarshalJSON decodes the format written by MarshalJSON.
func (m *Misfire) UnmarshalJSON(b []byte) error {
	var v misfireJSON
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	*m = Misfire(v.plainMisfire)
	m.After = time.Duration(v.After)
	m.Until = time.Duration(v.Until)
	return nil
}

// Retry is the policy for retrying a run that failed or timed out. A retry keeps the run's trigger,
// but gets the next attempt number and a new fencing token.
//
// Retries use exponential backoff. The wait before the first retry is Delay. The wait doubles with
// each retry, up to a maximum of Cap. Jitter is the fraction by which each wait may vary. For
// example, a Jitter of 0.1 makes a wait up to 10% shorter or longer.
type Retry struct {
	Max    int           `json:"max,omitempty"`    // maximum number of retries after the first attempt, at most 1,000; 0 means none in a [Job], but core.DefaultTaskRetries in a core.Task
	Delay  time.Duration `json:"delay,omitempty"`  // delay before the first retry; 0 means 10 s
	Cap    time.Duration `json:"cap,omitempty"`    // maximum delay; 0 means 1 h, or Delay if that is longer
	Jitter float64       `json:"jitter,omitempty"` // fraction by which a delay may vary, 0 to 1; 0 means 0.1, and -1 means none
}

type plainRetry Retry

type retryJSON struct {
	plainRetry
	Delay format.DurationText `json:"delay,omitempty"`
	Cap   format.DurationText `json:"cap,omitempty"`
}

// MarshalJSON encodes the policy with durations as strings such as "1m30s".
func (r Retry) MarshalJSON() ([]byte, error) {
	return json.Marshal(retryJSON{plainRetry(r), format.DurationText(r.Delay), format.DurationText(r.Cap)})
}

// UnmarshalJSON decodes the format written by MarshalJSON.
func (r *Retry) UnmarshalJSON(b []byte) error {
	var v retryJSON
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	*r = Retry(v.plainRetry)
	r.Delay = time.Duration(v.Delay)
	r.Cap = time.Duration(v.Cap)
	return nil
}
