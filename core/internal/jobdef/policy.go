package jobdef

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
)

// Overlap is the policy that applies when a job is due but an earlier run of the job is still
// active.
type Overlap uint8

// Overlap policies.
const (
	OverlapSkip Overlap = iota
	OverlapAllow
	OverlapQueue
	OverlapReplace
)

// Recover is the policy for a run whose pod died.
type Recover uint8

// Recovery policies. The compact encoding of tasks stores the first two numbers.
const (
	RecoverAuto Recover = iota
	RecoverRerun
	RecoverAbandon
)

// Reruns reports whether a run is repeated if its pod dies or stops. By default, that is the case
// for a job with retries, because they declare it safe to repeat. A task has to specify it.
func (j *Job) Reruns() bool {
	if j.Recover == RecoverAuto {
		return j.Retry.Max > 0 && j.EveryPod == "" && !j.Enqueued()
	}
	return j.Recover == RecoverRerun
}

// Claim is the policy that determines whether a pod may claim a trigger before its fire time.
type Claim uint8

// Claim policies.
const (
	ClaimAuto Claim = iota
	ClaimAhead
	ClaimAt
)

// Disconnect is the policy that applies to a run when its pod cannot reach the store.
type Disconnect uint8

// Disconnect policies.
const (
	DisconnectContinue Disconnect = iota
	DisconnectStop
)

// Misfire is the policy for missed fire times, which are called misfires.
type Misfire struct {
	Mode  MisfireMode   `json:"mode,omitempty"`
	After time.Duration `json:"after,omitempty"`
	Until time.Duration `json:"until,omitempty"`
	Limit int           `json:"limit,omitempty"`
}

// MisfireMode selects which misfires run.
type MisfireMode uint8

// Misfire modes.
const (
	MisfireOnce MisfireMode = iota
	MisfireSkip
	MisfireAll
)

const maxMisfireLimit = 1000

// RunLimit returns how many of the most recent misfires may run.
func (m *Misfire) RunLimit() int {
	switch m.Mode {
	case MisfireSkip:
		return 0
	case MisfireAll:
		return cmp.Or(m.Limit, 100)
	case MisfireOnce: // the default
	}
	return 1
}

// Retry is the policy for retrying a run that failed or timed out.
type Retry struct {
	Max    int           `json:"max,omitempty"`
	Delay  time.Duration `json:"delay,omitempty"`
	Cap    time.Duration `json:"cap,omitempty"`
	Jitter float64       `json:"jitter,omitempty"`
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

//nolint:gochecknoglobals // constant tables
var (
	overlapNames = []string{"skip", "allow", "queue", "replace"}
	recoverNames = []string{"auto", "rerun", "abandon"}
	claimNames   = []string{"auto", "ahead", "at"}
	misfireNames = []string{"once", "skip", "all"}

	disconnectNames = []string{"continue", "stop"}
)

// String returns the policy's name as written in job files.
func (o Overlap) String() string { return format.EnumString("overlap", overlapNames, uint8(o)) }

// MarshalText returns the policy's name.
func (o Overlap) MarshalText() ([]byte, error) {
	return format.EnumText("overlap", overlapNames, uint8(o))
}

// UnmarshalText parses a policy name.
func (o *Overlap) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(o, "overlap", overlapNames, b)
}

// String returns the policy's name as written in job files.
func (r Recover) String() string { return format.EnumString("recover", recoverNames, uint8(r)) }

// MarshalText returns the policy's name.
func (r Recover) MarshalText() ([]byte, error) {
	return format.EnumText("recover", recoverNames, uint8(r))
}

// UnmarshalText parses a policy name.
func (r *Recover) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(r, "recover", recoverNames, b)
}

// String returns the policy's name as written in job files.
func (c Claim) String() string { return format.EnumString("claim", claimNames, uint8(c)) }

// MarshalText returns the policy's name.
func (c Claim) MarshalText() ([]byte, error) { return format.EnumText("claim", claimNames, uint8(c)) }

// UnmarshalText parses a policy name.
func (c *Claim) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(c, "claim", claimNames, b)
}

// String returns the policy's name as written in job files.
func (d Disconnect) String() string {
	return format.EnumString("disconnect", disconnectNames, uint8(d))
}

// MarshalText returns the policy's name.
func (d Disconnect) MarshalText() ([]byte, error) {
	return format.EnumText("disconnect", disconnectNames, uint8(d))
}

// UnmarshalText parses a policy name.
func (d *Disconnect) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(d, "disconnect", disconnectNames, b)
}

// String returns the policy's name as written in job files.
func (m MisfireMode) String() string {
	return format.EnumString("misfire.mode", misfireNames, uint8(m))
}

// MarshalText returns the policy's name.
func (m MisfireMode) MarshalText() ([]byte, error) {
	return format.EnumText("misfire.mode", misfireNames, uint8(m))
}

// UnmarshalText parses a policy name.
func (m *MisfireMode) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(m, "misfire.mode", misfireNames, b)
}
