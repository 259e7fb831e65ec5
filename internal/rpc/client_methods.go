package rpc

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/why"
)

// Edit is like [core.Scheduler.Edit].
func (c *Client) Edit(ctx context.Context, id string, change func(*core.Job) error) error {
	for range maxEditAttempts {
		old, err := get[core.Job](ctx, c, "Definition", id)
		if err != nil {
			return err
		}
		job := old
		job.Labels = maps.Clone(old.Labels)
		if err := change(&job); err != nil {
			return fmt.Errorf("edit job %q: %w", id, err)
		}
		if err := c.call(ctx, "Replace", nil, Stored{old}, job); !errors.Is(err, core.ErrConflict) {
			return err
		}
	}
	return fmt.Errorf("edit job %q: %w: other clients keep changing the job; try again", id, core.ErrConflict)
}

const maxEditAttempts = 100

// maxPutBytes is the size of the definitions above which PutAll starts another request.
const maxPutBytes = 8 << 20

// roughSize estimates the bytes of a definition in a request.
func roughSize(job *core.Job) int {
	size := 1<<10 + job.Payload.Len() + len(job.Description)
	for _, p := range job.Params {
		size += 1<<10 + len(p.Default) + 100*len(p.Choices)
	}
	return size
}

// PutAll is like [core.Scheduler.PutAll].
func (c *Client) PutAll(ctx context.Context, jobs []core.Job, o core.PutOptions) iter.Seq2[core.PutResult, error] {
	return func(yield func(core.PutResult, error) bool) {
		for first := true; first || len(jobs) > 0; first = false { // a call without jobs still creates the calendars
			n := 0
			for size := 0; n < len(jobs) && size < maxPutBytes; n++ {
				size += roughSize(&jobs[n])
			}
			for r, err := range c.putPage(ctx, jobs[:n], o) {
				if !yield(r, err) || err != nil {
					return
				}
			}
			jobs = jobs[n:]
		}
	}
}

// Job calls the server's method of the same name.
func (c *Client) Job(ctx context.Context, id string) (core.JobStatus, error) {
	return get[core.JobStatus](ctx, c, "Job", id)
}

// Inspect calls the server's method of the same name.
func (c *Client) Inspect(ctx context.Context, id string) (core.JobStatus, error) {
	return get[core.JobStatus](ctx, c, "Inspect", id)
}

// Jobs calls the server's method of the same name.
func (c *Client) Jobs(ctx context.Context, q core.JobQuery) iter.Seq2[core.JobStatus, error] {
	return stream[core.JobStatus](ctx, c, "Jobs", q)
}

// Resolve calls the server's method of the same name.
func (c *Client) Resolve(ctx context.Context, job core.Job) (core.Job, error) {
	return get[core.Job](ctx, c, "Resolve", job)
}

// Create calls the server's method of the same name.
func (c *Client) Create(ctx context.Context, job core.Job) error {
	return c.call(ctx, "Create", nil, job)
}

// Put calls the server's method of the same name.
func (c *Client) Put(ctx context.Context, jobs ...core.Job) error {
	return c.call(ctx, "Put", nil, jobs)
}

// Delete calls the server's method of the same name.
func (c *Client) Delete(ctx context.Context, id string) error {
	return c.call(ctx, "Delete", nil, id)
}

// DeleteAll calls the server's method of the same name.
func (c *Client) DeleteAll(ctx context.Context, ids ...string) (map[string]int, error) {
	return get[map[string]int](ctx, c, "DeleteAll", ids)
}

// Prune calls the server's method of the same name.
func (c *Client) Prune(ctx context.Context, source string, ids []string) (int, error) {
	return get[int](ctx, c, "Prune", source, ids)
}

// MarkLeft calls the server's method of the same name.
func (c *Client) MarkLeft(ctx context.Context, source string, ids []string) error {
	return c.call(ctx, "MarkLeft", nil, source, ids)
}

// Pause calls the server's method of the same name.
func (c *Client) Pause(ctx context.Context, id, reason string, until time.Time) error {
	return c.call(ctx, "Pause", nil, id, reason, until)
}

// Resume calls the server's method of the same name.
func (c *Client) Resume(ctx context.Context, id string) error {
	return c.call(ctx, "Resume", nil, id)
}

// Skip calls the server's method of the same name.
func (c *Client) Skip(ctx context.Context, id, reason string, until time.Time) (core.Outcome, error) {
	return get[core.Outcome](ctx, c, "Skip", id, reason, until)
}

// Unskip calls the server's method of the same name.
func (c *Client) Unskip(ctx context.Context, id string) ([]core.Skip, error) {
	return get[[]core.Skip](ctx, c, "Unskip", id)
}

// RunWithParams calls the server's method of the same name.
func (c *Client) RunWithParams(ctx context.Context, id string, values map[string]string) (core.Trigger, error) {
	return get[core.Trigger](ctx, c, "RunWithParams", id, values)
}

// RunNow calls the server's method of the same name.
func (c *Client) RunNow(ctx context.Context, id string) (core.Trigger, error) {
	return get[core.Trigger](ctx, c, "RunNow", id)
}

// RunWith calls the server's method of the same name.
func (c *Client) RunWith(ctx context.Context, id string, payload core.Payload) (core.Trigger, error) {
	return get[core.Trigger](ctx, c, "RunWith", id, payload)
}

// Cancel calls the server's method of the same name.
func (c *Client) Cancel(ctx context.Context, t core.Trigger, reason string) error {
	return c.call(ctx, "Cancel", nil, t, reason)
}

// Backfill calls the server's method of the same name.
func (c *Client) Backfill(ctx context.Context, id string, from, to time.Time) (int, error) {
	return get[int](ctx, c, "Backfill", id, from, to)
}

// EndBackfills calls the server's method of the same name.
func (c *Client) EndBackfills(ctx context.Context, id string) ([]core.Fill, error) {
	return get[[]core.Fill](ctx, c, "EndBackfills", id)
}

// Outcomes calls the server's method of the same name.
func (c *Client) Outcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return stream[core.Outcome](ctx, c, "Outcomes", q)
}

// EffectiveOutcomes calls the server's method of the same name.
func (c *Client) EffectiveOutcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return stream[core.Outcome](ctx, c, "EffectiveOutcomes", q)
}

// Output calls the server's method of the same name.
func (c *Client) Output(ctx context.Context, run core.Run) (core.Output, error) {
	return get[core.Output](ctx, c, "Output", run)
}

// ReadLog calls the server's method of the same name.
func (c *Client) ReadLog(ctx context.Context, t core.Trigger) (*explain.RunLog, error) {
	return get[*explain.RunLog](ctx, c, "ReadLog", t)
}

// Explain calls the server's method of the same name.
func (c *Client) Explain(ctx context.Context, t core.Trigger) (*why.Explanation, error) {
	return get[*why.Explanation](ctx, c, "Explain", t)
}

// Enqueue calls the server's method of the same name.
func (c *Client) Enqueue(ctx context.Context, task core.Task) (core.Enqueued, error) {
	return get[core.Enqueued](ctx, c, "Enqueue", task)
}

// RescheduleTask calls the server's method of the same name.
func (c *Client) RescheduleTask(ctx context.Context, id string, at time.Time) (core.Trigger, error) {
	return get[core.Trigger](ctx, c, "RescheduleTask", id, at)
}

// RetryTask calls the server's method of the same name.
func (c *Client) RetryTask(ctx context.Context, id string) (core.Trigger, error) {
	return get[core.Trigger](ctx, c, "RetryTask", id)
}

// CancelTask calls the server's method of the same name.
func (c *Client) CancelTask(ctx context.Context, id string) error {
	return c.call(ctx, "CancelTask", nil, id)
}

// FailedTasks calls the server's method of the same name.
func (c *Client) FailedTasks(ctx context.Context) iter.Seq2[core.JobStatus, error] {
	return stream[core.JobStatus](ctx, c, "FailedTasks")
}

// CountFailedTasks calls the server's method of the same name.
func (c *Client) CountFailedTasks(ctx context.Context, limit int) (int, error) {
	return get[int](ctx, c, "CountFailedTasks", limit)
}

// Queues calls the server's method of the same name.
func (c *Client) Queues(ctx context.Context) ([]core.QueueStatus, error) {
	return get[[]core.QueueStatus](ctx, c, "Queues")
}

// Groups calls the server's method of the same name.
func (c *Client) Groups(ctx context.Context, q core.GroupQuery) (core.GroupRanking, error) {
	return get[core.GroupRanking](ctx, c, "Groups", q)
}

// TaskPage calls the server's method of the same name.
func (c *Client) TaskPage(ctx context.Context, q core.TaskQuery) (tasks []core.JobStatus, next string, err error) {
	err = c.call(ctx, "TaskPage", []any{&tasks, &next}, q)
	return tasks, next, err
}

// ChangeTasks calls the server's method of the same name.
func (c *Client) ChangeTasks(ctx context.Context, change core.TaskChange) (core.TaskChanges, error) {
	return get[core.TaskChanges](ctx, c, "ChangeTasks", change)
}

// WaitTask calls the server's method of the same name.
func (c *Client) WaitTask(ctx context.Context, id string) (core.Outcome, error) {
	return get[core.Outcome](ctx, c, "WaitTask", id)
}

// Calendars calls the server's method of the same name.
func (c *Client) Calendars(ctx context.Context) ([]core.Calendar, error) {
	return get[[]core.Calendar](ctx, c, "Calendars")
}

// PutCalendar calls the server's method of the same name.
func (c *Client) PutCalendar(ctx context.Context, calendar core.Calendar) (int, error) {
	return get[int](ctx, c, "PutCalendar", calendar)
}

// DeleteCalendar calls the server's method of the same name.
func (c *Client) DeleteCalendar(ctx context.Context, name string) error {
	return c.call(ctx, "DeleteCalendar", nil, name)
}

// Now calls the server's method of the same name.
func (c *Client) Now(ctx context.Context) (time.Time, error) {
	return get[time.Time](ctx, c, "Now")
}

// Migration calls the server's method of the same name.
func (c *Client) Migration(ctx context.Context) (*core.Migration, error) {
	return get[*core.Migration](ctx, c, "Migration")
}

// Pods calls the server's method of the same name.
func (c *Client) Pods(ctx context.Context) ([]core.Pod, error) {
	return get[[]core.Pod](ctx, c, "Pods")
}

// Survey calls the server's method of the same name.
func (c *Client) Survey(ctx context.Context, q core.SurveyQuery) (*core.Survey, error) {
	return get[*core.Survey](ctx, c, "Survey", q)
}

// Locks calls the server's method of the same name.
func (c *Client) Locks(ctx context.Context) ([]core.LockInfo, error) {
	return get[[]core.LockInfo](ctx, c, "Locks")
}

// Ping calls the server's method of the same name.
func (c *Client) Ping(ctx context.Context) (Pong, error) {
	return get[Pong](ctx, c, "Ping")
}

// StoreRollback calls the server's method of the same name.
func (c *Client) StoreRollback(ctx context.Context) (string, error) {
	return get[string](ctx, c, "StoreRollback")
}

// CheckStore calls the server's method of the same name.
func (c *Client) CheckStore(ctx context.Context) ([]core.Finding, error) {
	return get[[]core.Finding](ctx, c, "CheckStore")
}

// Audit calls the server's method of the same name.
func (c *Client) Audit(ctx context.Context, q core.AuditQuery) iter.Seq2[core.AuditEntry, error] {
	return stream[core.AuditEntry](ctx, c, "Audit", q)
}

// FullAudit calls the server's method of the same name.
func (c *Client) FullAudit(ctx context.Context, q core.AuditQuery) iter.Seq2[core.AuditEntry, error] {
	return stream[core.AuditEntry](ctx, c, "FullAudit", q)
}

// Rollback calls the server's method of the same name.
func (c *Client) Rollback(ctx context.Context, id, entry string) (core.Job, error) {
	return get[core.Job](ctx, c, "Rollback", id, entry)
}

// CreateToken calls the server's method of the same name.
func (c *Client) CreateToken(ctx context.Context, t core.Token) (string, error) {
	return get[string](ctx, c, "CreateToken", t)
}

// RevokeToken calls the server's method of the same name.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return c.call(ctx, "RevokeToken", nil, name)
}

// Tokens calls the server's method of the same name.
func (c *Client) Tokens(ctx context.Context) ([]core.Token, error) {
	return get[[]core.Token](ctx, c, "Tokens")
}

// Upgrade calls the server's method of the same name.
func (c *Client) Upgrade(ctx context.Context) (core.Upgrade, error) {
	return get[core.Upgrade](ctx, c, "Upgrade")
}

// FinishUpgrade calls the server's method of the same name.
func (c *Client) FinishUpgrade(ctx context.Context) error {
	return c.call(ctx, "FinishUpgrade", nil)
}

// UndoUpgrade calls the server's method of the same name.
func (c *Client) UndoUpgrade(ctx context.Context) error {
	return c.call(ctx, "UndoUpgrade", nil)
}

// Maintenance calls the server's method of the same name.
func (c *Client) Maintenance(ctx context.Context) (core.Maintenance, error) {
	return get[core.Maintenance](ctx, c, "Maintenance")
}

// Hold calls the server's method of the same name.
func (c *Client) Hold(ctx context.Context, h core.Hold) error {
	return c.call(ctx, "Hold", nil, h)
}

// EndHold calls the server's method of the same name.
func (c *Client) EndHold(ctx context.Context, queue string) error {
	return c.call(ctx, "EndHold", nil, queue)
}

// SetOverride calls the server's method of the same name.
func (c *Client) SetOverride(ctx context.Context, o core.Override) (ignoredBy []string, err error) {
	return get[[]string](ctx, c, "SetOverride", o)
}

// ClearOverride calls the server's method of the same name.
func (c *Client) ClearOverride(ctx context.Context, filter core.OverrideFilter) error {
	return c.call(ctx, "ClearOverride", nil, filter)
}

// Cordon calls the server's method of the same name.
func (c *Client) Cordon(ctx context.Context, pod, reason string) error {
	return c.call(ctx, "Cordon", nil, pod, reason)
}

// Uncordon calls the server's method of the same name.
func (c *Client) Uncordon(ctx context.Context, pod string) error {
	return c.call(ctx, "Uncordon", nil, pod)
}

// ArchiveLog calls the server's method of the same name.
func (c *Client) ArchiveLog(ctx context.Context, q archive.LogQuery) (archive.Log, error) {
	return get[archive.Log](ctx, c, "ArchiveLog", q)
}

// ArchiveBytes calls the server's method of the same name.
func (c *Client) ArchiveBytes(ctx context.Context, q archive.BytesQuery) (archive.BytesPage, error) {
	return get[archive.BytesPage](ctx, c, "ArchiveBytes", q)
}

// ArchiveLines calls the server's method of the same name.
func (c *Client) ArchiveLines(ctx context.Context, q archive.LinesQuery) (archive.LinesPage, error) {
	return get[archive.LinesPage](ctx, c, "ArchiveLines", q)
}

// ArchiveMissing calls the server's method of the same name.
func (c *Client) ArchiveMissing(ctx context.Context, q archive.OutcomeQuery) ([]string, error) {
	return get[[]string](ctx, c, "ArchiveMissing", q)
}

// ArchiveOutcomes calls the server's method of the same name.
func (c *Client) ArchiveOutcomes(ctx context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return stream[core.Outcome](ctx, c, "ArchiveOutcomes", q)
}

// ArchiveLocations calls the server's method of the same name.
func (c *Client) ArchiveLocations(ctx context.Context) ([]archive.Location, error) {
	return get[[]archive.Location](ctx, c, "ArchiveLocations")
}

// ForgetArchive calls the server's method of the same name.
func (c *Client) ForgetArchive(ctx context.Context, url, host string) error {
	return c.call(ctx, "ForgetArchive", nil, url, host)
}
