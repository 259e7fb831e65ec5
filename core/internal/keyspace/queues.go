package keyspace

// The due index has internal queues in addition to the job queues. No pod prefetches or sweeps
// them. A job queue cannot have such a name.
const (
	// FailedQueue lists the failed tasks by the time at which they expire (R29).
	FailedQueue = "~failed"

	// WaitingQueue holds the lanes of waiting tasks, and the finished tasks (R28).
	WaitingQueue = "~waiting"

	// IncomingQueue lists the jobs, locks and groups that wait for a migration (R33).
	IncomingQueue = "~incoming"

	// AuditQueue lists the entries of the audit log, newest first (R35).
	AuditQueue = "~audit"

	// SealedQueue lists the sealed jobs that were due soon, so that a resumed migration finds them
	// first.
	SealedQueue = "~sealed"
)
