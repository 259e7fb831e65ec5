package jobtype

import "github.com/belfry-io/belfry/core/internal/format"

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

// Recover is the policy for a run whose pod died.
type Recover uint8

// Recovery policies.
const (
	RecoverAuto    Recover = iota // RecoverRerun if the job has retries and no EveryPod, otherwise RecoverAbandon (default)
	RecoverRerun                  // rerun with a new fencing token, up to five times, so the handler starts at least once
	RecoverAbandon                // record the run as lost, so each attempt starts at most once
)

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

// String returns the policy's name as written in job files.
func (c Claim) String() string { return format.EnumString("claim", claimNames, uint8(c)) }

// MarshalText returns the policy's name.
func (c Claim) MarshalText() ([]byte, error) { return format.EnumText("claim", claimNames, uint8(c)) }

// UnmarshalText parses a policy name.
func (c *Claim) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(c, "claim", claimNames, b)
}

// Disconnect is the policy that applies to a run when its pod cannot reach the store.
//
// The pod cannot tell a store outage from a network partition. If the cause is a partition, the
// other pods declare the disconnected pod dead after core.Options.SessionTTL.
type Disconnect uint8

// Disconnect policies.
const (
	DisconnectContinue Disconnect = iota // keep running; the outcome is recorded unless another pod has taken over the run (default)
	DisconnectStop                       // cancel the handler's context before another pod can take over, so that attempts do not overlap
)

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

// MisfireMode selects which misfires run. See [Misfire].
type MisfireMode uint8

// Misfire modes.
const (
	MisfireOnce MisfireMode = iota // run the latest due fire time and record the others as skipped-misfire (default)
	MisfireSkip                    // record all misfires as skipped-misfire
	MisfireAll                     // run up to Limit misfires, oldest first
)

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

//nolint:gochecknoglobals // constant tables
var (
	overlapNames = []string{"skip", "allow", "queue", "replace"}
	recoverNames = []string{"auto", "rerun", "abandon"}
	claimNames   = []string{"auto", "ahead", "at"}
	misfireNames = []string{"once", "skip", "all"}

	disconnectNames = []string{"continue", "stop"}
)
