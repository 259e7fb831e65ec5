//go:build !belfrysim

package simswitch

// These switches let the simulation break one rule of the engine at a time, to verify that its
// checks detect the violation (see sim.go). Without the belfrysim build tag they are constant
// and false.
const (
	BreakReadBack     = false // R1: resolve an uncertain write by reading the record
	BreakNoLast       = false // R3: set the cursor from the clock alone on an edit
	BreakEager        = false // R5: decide overlap when the fire time is claimed, not when the run ends
	BreakNoRenewal    = false // R8: do not renew claims
	BreakAnyPod       = false // R13: let any pod take an entry after one grace period
	BreakAbsentDead   = false // R15: treat a session that is missing from the view as dead
	BreakCrossServers = false // R1: send a change computed from one server's record to another server
	BreakOwnClock     = false // R16: use each pod's own clock if the store has none
	BreakRetire       = false // R27: retry a run of a replaced definition under the new one
	BreakOneOffWaits  = false // R27: skip a one-off's fire time as an overlap
	BreakBackpressure = false // R24: drop runs when a downstream job's queue is full
	BreakReceipts     = false // R24: evict receipts before they are acknowledged
	BreakOldEpoch     = false // R19: keep using cached state after a rollback
	BreakTaskRollback = false // R19: skip an at-least-once task after a rollback
	BreakRate         = false // R23: forget a start as soon as its slot is released
	BreakLines        = false // R28: never look for lines that other pods created
	BreakSnooze       = false // R9: count a snooze as a retry
	BreakCheckpoint   = false // R30: accept a checkpoint from any attempt
	BreakDeadline     = false // R41: start a task after its deadline
	BreakDebounce     = false // R42: drop a debounced request while the task is running
	BreakSeal         = false // R33: leave a job claimable in the source after it has moved
	BreakWaiting      = false // R33: run a job that is created in the target before its counterpart arrives
	BreakGroupMove    = false // R33: ignore the slots that the other fleet holds
	BreakLockMove     = false // R33: acquire a lock that is in the other store
	BreakConfirm      = false // R51: confirm a serial task by the read that first found it
	BreakOverride     = false // R54: do not update a lane after an override
	BreakOrderedGate  = false // R51: let the next ordered task start while its predecessor runs
	BreakFullHead     = false // R51: never read a task again that a full head has dropped
	BreakOffers       = false // R52: send no offers
	BreakSweep        = false // R14: sweep only the entries that are two seconds overdue
	BreakClaimTime    = false // R17: claim a job only at the end of the second in which it is due
)

// StickyThreshold is the number of entries in one bucket at which a pod requests sticky assignment.
// The simulation uses a lower value because it has fewer jobs.
const StickyThreshold = 500

// The simulation can lower these caps.
const (
	MaxLiveRuns    = StoredRuns
	MaxOutbox      = storedOutbox
	MaxReceipts    = storedReceipts
	MaxHeldWaiters = defaultHeldWaiters
)

// The simulation can shrink these sizes. They are described in limits.go.
const (
	LanePage     = defaultLanePage
	MaxLanes     = defaultLanes
	MaxHeadTasks = defaultHeadTasks
	ScanPage     = defaultScanPage
)

// SmallHash makes most groups share their line with other groups. Only the simulation sets it.
const SmallHash = false

// The simulation can lower these numbers of pods. They are described in limits.go.
const (
	SmallFleet = defaultSmallFleet
	Helpers    = defaultHelpers
)
