package rpc

import (
	"context"
	"iter"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/why"
)

//go:generate go run ./gen

// Forwarded has the methods of [Local] that [Client] sends to the server unchanged. The client's
// methods are generated from this file. A method with more than two results must name them.
type Forwarded interface { //nolint:interfacebloat // it lists the protocol
	ArchiveClient

	// Job definitions.
	Job(ctx context.Context, id string) (core.JobStatus, error)
	Inspect(ctx context.Context, id string) (core.JobStatus, error)
	Jobs(ctx context.Context, q core.JobQuery) iter.Seq2[core.JobStatus, error]
	Resolve(ctx context.Context, job core.Job) (core.Job, error)
	Create(ctx context.Context, job core.Job) error
	Put(ctx context.Context, jobs ...core.Job) error
	Delete(ctx context.Context, id string) error
	DeleteAll(ctx context.Context, ids ...string) (map[string]int, error)
	Prune(ctx context.Context, source string, ids []string) (int, error)
	MarkLeft(ctx context.Context, source string, ids []string) error

	// Schedules and runs.
	Pause(ctx context.Context, id, reason string, until time.Time) error
	Resume(ctx context.Context, id string) error
	Skip(ctx context.Context, id, reason string, until time.Time) (core.Outcome, error)
	Unskip(ctx context.Context, id string) ([]jobtype.Skip, error)
	RunWithParams(ctx context.Context, id string, values map[string]string) (core.Trigger, error)
	RunNow(ctx context.Context, id string) (core.Trigger, error)
	RunWith(ctx context.Context, id string, payload core.Payload) (core.Trigger, error)
	Cancel(ctx context.Context, t core.Trigger, reason string) error
	Backfill(ctx context.Context, id string, from, to time.Time) (int, error)
	EndBackfills(ctx context.Context, id string) ([]jobtype.Fill, error)

	// Outcomes and output.
	Outcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error]
	EffectiveOutcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error]
	Output(ctx context.Context, run core.Run) (jobtype.Output, error)
	ReadLog(ctx context.Context, t core.Trigger) (*explain.RunLog, error)
	Explain(ctx context.Context, t core.Trigger) (*why.Explanation, error)

	// Tasks.
	Enqueue(ctx context.Context, task core.Task) (core.Enqueued, error)
	RescheduleTask(ctx context.Context, id string, at time.Time) (core.Trigger, error)
	RetryTask(ctx context.Context, id string) (core.Trigger, error)
	CancelTask(ctx context.Context, id string) error
	FailedTasks(ctx context.Context) iter.Seq2[core.JobStatus, error]
	CountFailedTasks(ctx context.Context, limit int) (int, error)
	Queues(ctx context.Context) ([]core.QueueStatus, error)
	Groups(ctx context.Context, q admin.GroupQuery) (admin.GroupRanking, error)
	TaskPage(ctx context.Context, q core.TaskQuery) (tasks []core.JobStatus, next string, err error)
	ChangeTasks(ctx context.Context, change core.TaskChange) (core.TaskChanges, error)
	WaitTask(ctx context.Context, id string) (core.Outcome, error)

	// Calendars.
	Calendars(ctx context.Context) ([]core.Calendar, error)
	PutCalendar(ctx context.Context, calendar core.Calendar) (int, error)
	DeleteCalendar(ctx context.Context, name string) error

	// The cluster and its store.
	Now(ctx context.Context) (time.Time, error)
	Migration(ctx context.Context) (*admintype.Migration, error)
	Pods(ctx context.Context) ([]core.Pod, error)
	Survey(ctx context.Context, q admin.SurveyQuery) (*admin.Survey, error)
	Locks(ctx context.Context) ([]admin.LockInfo, error)
	Ping(ctx context.Context) (Pong, error)
	StoreRollback(ctx context.Context) (string, error)
	CheckStore(ctx context.Context) ([]core.Finding, error)

	// The audit log.
	Audit(ctx context.Context, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error]
	FullAudit(ctx context.Context, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error]
	Rollback(ctx context.Context, id, entry string) (core.Job, error)

	// Tokens.
	CreateToken(ctx context.Context, t admintype.Token) (string, error)
	RevokeToken(ctx context.Context, name string) error
	Tokens(ctx context.Context) ([]admintype.Token, error)

	// Upgrades and maintenance.
	Upgrade(ctx context.Context) (admin.Upgrade, error)
	FinishUpgrade(ctx context.Context) error
	Maintenance(ctx context.Context) (admin.Maintenance, error)
	Hold(ctx context.Context, h admintype.Hold) error
	EndHold(ctx context.Context, queue string) error
	SetOverride(ctx context.Context, o core.Override) (ignoredBy []string, err error)
	ClearOverride(ctx context.Context, filter core.OverrideFilter) error
	Cordon(ctx context.Context, pod, reason string) error
	Uncordon(ctx context.Context, pod string) error

	// Published archives.
	ArchiveLocations(ctx context.Context) ([]archive.Location, error)
	ForgetArchive(ctx context.Context, url, host string) error
}

// An ArchiveClient has the archive methods of [Local] and [Client].
type ArchiveClient interface {
	ArchiveLog(ctx context.Context, q archive.LogQuery) (archive.Log, error)
	ArchiveBytes(ctx context.Context, q archive.BytesQuery) (archive.BytesPage, error)
	ArchiveLines(ctx context.Context, q archive.LinesQuery) (archive.LinesPage, error)
	ArchiveMissing(ctx context.Context, q archive.OutcomeQuery) ([]string, error)
	ArchiveOutcomes(ctx context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error]
}
