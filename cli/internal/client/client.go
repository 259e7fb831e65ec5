package client

import (
	"context"
	"iter"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/internal/why"
)

// Client is the set of operations that commands use to manage jobs. A method that has the name of a
// [core.Scheduler] method behaves like that method and returns the same errors.
type Client interface {
	JobReader
	JobWriter
	ScheduleController
	RunController
	RunReader
	TaskManager
	CalendarManager
	Administrator
}

// Administrator has the operations that concern the whole cluster.
type Administrator interface {
	ClusterReader
	StoreInspector
	AuditLog
	TokenManager
	MaintenanceController
	ArchiveManager
	UpgradeController
}

// JobReader reads jobs and their status.
type JobReader interface {
	Job(ctx context.Context, id string) (core.JobStatus, error)
	Inspect(ctx context.Context, id string) (core.JobStatus, error)
	Jobs(ctx context.Context, q core.JobQuery) iter.Seq2[core.JobStatus, error]
	Resolve(ctx context.Context, job core.Job) (core.Job, error)
}

// JobWriter creates, changes and deletes job definitions.
type JobWriter interface {
	Create(ctx context.Context, job core.Job) error
	Put(ctx context.Context, jobs ...core.Job) error
	PutAll(ctx context.Context, jobs []core.Job, o core.PutOptions) iter.Seq2[core.PutResult, error]
	Edit(ctx context.Context, id string, change func(*core.Job) error) error
	Delete(ctx context.Context, id string) error
	DeleteAll(ctx context.Context, ids ...string) (map[string]int, error)
	Prune(ctx context.Context, source string, ids []string) (int, error)
	MarkLeft(ctx context.Context, source string, ids []string) error
}

// ScheduleController pauses jobs and skips fire times.
type ScheduleController interface {
	Pause(ctx context.Context, id, reason string, until time.Time) error
	Resume(ctx context.Context, id string) error
	Skip(ctx context.Context, id, reason string, until time.Time) (core.Outcome, error)
	Unskip(ctx context.Context, id string) ([]core.Skip, error)
}

// RunController starts and cancels runs and backfills.
type RunController interface {
	RunNow(ctx context.Context, id string) (core.Trigger, error)
	RunWithParams(ctx context.Context, id string, values map[string]string) (core.Trigger, error)
	RunWith(ctx context.Context, id string, payload core.Payload) (core.Trigger, error)
	Cancel(ctx context.Context, t core.Trigger, reason string) error
	Backfill(ctx context.Context, id string, from, to time.Time) (int, error)
	EndBackfills(ctx context.Context, id string) ([]core.Fill, error)
}

// RunReader reads the outcomes and the output of runs.
type RunReader interface {
	rpc.ArchiveClient

	Outcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error]
	Output(ctx context.Context, run core.Run) (core.Output, error)

	// EffectiveOutcomes is like Outcomes, but it omits outdated incidents. See [explain.Outcomes].
	EffectiveOutcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error]

	// ReadLog returns the output of a live or finished run. See [explain.ReadLog].
	ReadLog(ctx context.Context, t core.Trigger) (*explain.RunLog, error)

	// Explain reports why a trigger ran or did not run. See [why.Gather].
	Explain(ctx context.Context, t core.Trigger) (*why.Explanation, error)
}

// TaskManager enqueues, changes and reads tasks.
type TaskManager interface {
	TaskReader

	Enqueue(ctx context.Context, task core.Task) (core.Enqueued, error)
	RescheduleTask(ctx context.Context, id string, at time.Time) (core.Trigger, error)
	RetryTask(ctx context.Context, id string) (core.Trigger, error)
	CancelTask(ctx context.Context, id string) error
	ChangeTasks(ctx context.Context, change core.TaskChange) (core.TaskChanges, error)

	// EnqueueBatch stores the tasks that [rpc.BatchLen] allows. See [rpc.Local.EnqueueBatch].
	EnqueueBatch(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error)
}

// TaskReader lists and counts tasks, and waits for their outcomes.
type TaskReader interface {
	Queues(ctx context.Context) ([]core.QueueStatus, error)
	Groups(ctx context.Context, q core.GroupQuery) (core.GroupRanking, error)
	TaskPage(ctx context.Context, q core.TaskQuery) (tasks []core.JobStatus, next string, err error)
	WaitTask(ctx context.Context, id string) (core.Outcome, error)
	FailedTasks(ctx context.Context) iter.Seq2[core.JobStatus, error]
	CountFailedTasks(ctx context.Context, limit int) (int, error)
}

// CalendarManager reads and changes calendars of excluded dates.
type CalendarManager interface {
	Calendars(ctx context.Context) ([]core.Calendar, error)
	PutCalendar(ctx context.Context, c core.Calendar) (jobs int, err error)
	DeleteCalendar(ctx context.Context, name string) error
}

// ClusterReader reads the cluster's time, its pods and the locks that they hold.
type ClusterReader interface {
	Now(ctx context.Context) (time.Time, error)
	Migration(ctx context.Context) (*core.Migration, error)
	Pods(ctx context.Context) ([]core.Pod, error)
	Survey(ctx context.Context, q core.SurveyQuery) (*core.Survey, error)
	Locks(ctx context.Context) ([]core.LockInfo, error)
}

// StoreInspector checks the store itself. See the methods of [rpc.Local].
type StoreInspector interface {
	Ping(ctx context.Context) (rpc.Pong, error)
	StoreRollback(ctx context.Context) (string, error)
	CheckStore(ctx context.Context) ([]core.Finding, error)
}

// AuditLog reads the audit log and undoes its entries.
type AuditLog interface {
	Rollback(ctx context.Context, id, entry string) (core.Job, error)
	Audit(ctx context.Context, q core.AuditQuery) iter.Seq2[core.AuditEntry, error]

	// FullAudit is like Audit, but it includes the entries in the archive.
	FullAudit(ctx context.Context, q core.AuditQuery) iter.Seq2[core.AuditEntry, error]
}

// ArchiveManager lists and forgets the archives that pods have published.
type ArchiveManager interface {
	ArchiveLocations(ctx context.Context) ([]archive.Location, error)
	ForgetArchive(ctx context.Context, url, host string) error
}

// TokenManager manages the named tokens of the HTTP API.
type TokenManager interface {
	CreateToken(ctx context.Context, t core.Token) (secret string, err error)
	RevokeToken(ctx context.Context, name string) error
	Tokens(ctx context.Context) ([]core.Token, error)
}

// MaintenanceController holds queues, overrides limits and cordons pods.
type MaintenanceController interface {
	Maintenance(ctx context.Context) (core.Maintenance, error)
	Hold(ctx context.Context, h core.Hold) error
	EndHold(ctx context.Context, queue string) error
	SetOverride(ctx context.Context, o core.Override) (ignoredBy []string, err error)
	ClearOverride(ctx context.Context, filter core.OverrideFilter) error
	Cordon(ctx context.Context, pod, reason string) error
	Uncordon(ctx context.Context, pod string) error
}

// UpgradeController reads and changes the store's level.
type UpgradeController interface {
	Upgrade(ctx context.Context) (core.Upgrade, error)
	FinishUpgrade(ctx context.Context) error
	UndoUpgrade(ctx context.Context) error
}
