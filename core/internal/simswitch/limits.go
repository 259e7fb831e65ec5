package simswitch

const (
	// StoredRuns is the maximum number of live runs of a job. It is part of the stored format.
	StoredRuns = 64

	storedOutbox   = 32 // outbox size at which the job stops starting runs
	storedReceipts = 32 // maximum number of upstream jobs with a receipt

	// defaultHeldWaiters is how many jobs a pod holds while they wait for slots in one group. The
	// pod parks further jobs in a line, where they cost nothing until their turn comes (R28).
	defaultHeldWaiters = 64
)

// These sizes bound a pod's reads and memory for lanes.
const (
	defaultLanePage  = 8      // smallest page that is read from one lane
	defaultLanes     = 20_000 // lanes that a pod caches for each queue
	defaultHeadTasks = 20_000 // cached tasks in all lanes of groups together, and again in the other lanes
	defaultScanPage  = 500    // largest page of a scan
)

// defaultSmallFleet is the size up to which every pod reads all heartbeats, notifications and stripes.
const defaultSmallFleet = 8

// defaultHelpers is about how many pods receive the first offer of a task.
const defaultHelpers = 16
