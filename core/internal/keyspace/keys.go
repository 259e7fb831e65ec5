package keyspace

// Keys and key prefixes of the engine's records. Session keys begin with [SessionPrefix].
const (
	MetaKey    = "belfry"
	JobPrefix  = "job/"
	LockPrefix = "lock/"

	GroupPrefix = "group/"

	CalendarPrefix = "calendar/"
	QueuePrefix    = "queue/"
	TokenPrefix    = "token/"
	MaintenanceKey = "maintenance"
)

const AuditPrefix = "audit/"

const SyncPrefix = "sync/" // followed by the hash of the set's name

// CensusKey is the key of the record that summarizes a store with more than MaxSurvey jobs (R32).
// The record does not exist in a smaller store.
const CensusKey = "census"

// OutputPrefix is the key prefix of the records that hold the live output of runs. The prefix is
// followed by the job ID and the run's fencing token, which together identify the run.
const OutputPrefix = "output/"

// SessionPrefix is the key prefix of the records in which a [RecordLocker] stores sessions.
const SessionPrefix = "session/"

// TaskMark ends the first part of a task's job ID. No other job ID contains it. All tasks with the
// same first part are adjacent in the store, so a listing can skip them in one step.
const TaskMark = "~"

// AfterTaskMark is the character that follows TaskMark. No ID contains it.
const AfterTaskMark = "\x7f"

const EscrowPrefix = "escrow/"
