//go:build !belfrysim

package core

// These switches let the simulation break one rule of ARCHITECTURE.md at a time, to verify that its
// checks detect the violation (see rules_sim.go). Without the belfrysim build tag they are constant
// and false.
const (
	breakReadBack     = false // R1: resolve an uncertain write by reading the record
	breakNoLast       = false // R3: set the cursor from the clock alone on an edit
	breakEager        = false // R5: decide overlap when the fire time is claimed, not when the run ends
	breakNoRenewal    = false // R8: do not renew claims
	breakAnyPod       = false // R13: let any pod take an entry after one grace period
	breakAbsentDead   = false // R15: treat a session that is missing from the view as dead
	breakCrossServers = false // R1: send a change computed from one server's record to another server
	breakOwnClock     = false // R16: use each pod's own clock if the store has none
	breakRetire       = false // R27: retry a run of a replaced definition under the new one
	breakOneOffWaits  = false // R27: skip a one-off's fire time as an overlap
	breakBackpressure = false // R24: drop runs when a downstream job's queue is full
	breakReceipts     = false // R24: evict receipts before they are acknowledged
	breakOldEpoch     = false // R19: keep using cached state after a rollback
	breakTaskRollback = false // R19: skip an at-least-once task after a rollback
	breakRate         = false // R23: forget a start as soon as its slot is released
	breakLines        = false // R28: never look for lines that other pods created
	breakSnooze       = false // R9: count a snooze as a retry
	breakCheckpoint   = false // R30: accept a checkpoint from any attempt
	breakSeal         = false // R33: leave a job claimable in the source after it has moved
	breakWaiting      = false // R33: run a job that is created in the target before its counterpart arrives
	breakGroupMove    = false // R33: ignore the slots that the other fleet holds
	breakLockMove     = false // R33: acquire a lock that is in the other store
)

// stickyThreshold is the number of entries in one bucket at which a pod requests sticky assignment.
// The simulation uses a lower value because it has fewer jobs.
const stickyThreshold = 500

// The simulation can lower these caps.
const (
	maxLiveRuns    = storedRuns
	maxOutbox      = storedOutbox
	maxReceipts    = storedReceipts
	maxHeldWaiters = defaultHeldWaiters
)
