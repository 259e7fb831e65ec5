package keyspace

import "github.com/belfry-io/belfry/internal/base/jobfield"

// Keys and key prefixes of the engine's records.
const (
	MetaKey        = "belfry"      // the settings that all pods agree on, and the latest move
	MaintenanceKey = "maintenance" // the holds and cordons (R36)
	OverridesKey   = "overrides"   // the settings of operators for groups and queues (R54)
	CensusKey      = "census"      // a summary; exists only above core.MaxSurvey jobs (R32)
	TicketKey      = "ticket"      // the clock that orders the ordered tasks (R50)
	ProblemsKey    = "problems"    // see core.OpenProblem; exists only while there are some
	RosterKey      = "roster"      // a compact copy of the sessions of a large fleet (R56); it has stripe 0, like them
	JobPrefix      = "job/"        // a job or a task, by job ID
	OutputPrefix   = "output/"     // the live output of a run, by job ID and fencing token
	QueuePrefix    = "queue/"      // a task queue other than the default one, by name
	LockPrefix     = "lock/"       // a lock, by name
	GroupPrefix    = "group/"      // a concurrency group, by name
	CalendarPrefix = "calendar/"   // a calendar, by name
	SyncPrefix     = "sync/"       // a set of declared jobs, by the hash of its name
	TokenPrefix    = "token/"      // an access token, by name
	AuditPrefix    = "audit/"      // an entry of the audit log (R35)
	SessionPrefix  = "session/"    // a session that a core.RecordLocker stores
	EscrowPrefix   = "escrow/"     // a copy of a record that leaves a full store, by original key
)

const (
	// TaskMark ends the first part of a task's job ID. No other job ID contains it. All tasks with
	// the same first part are adjacent in the store, so a listing can skip them in one step.
	TaskMark = jobfield.TaskMark

	// AfterTaskMark is the character that follows TaskMark. No ID contains it.
	AfterTaskMark = "\x7f"
)

// QueueRateGroup returns the name of the group whose record enforces the rate of a queue (R55). No job
// can have that name as its group.
func QueueRateGroup(queue string) string { return "~" + queue }

// TaskID returns the job ID of the task with the given handler and own ID.
func TaskID(handler, id string) string { return handler + TaskMark + id }
