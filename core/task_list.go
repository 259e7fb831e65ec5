package core

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// taskPage is the default number of tasks on a page.
const taskPage = 100

// A TaskQuery selects a page for [Scheduler.TaskPage].
type TaskQuery struct {
	TaskFilter

	// Prefix matches the start of a task's job ID. Unless it contains "~", it also matches the start
	// of [Task.ID], so a search does not need the handler.
	Prefix string

	After string // cursor returned with the previous page; empty for the first page
	Limit int    // maximum number of tasks; the default is 100, and the maximum is [MaxBatch]
	Brief bool   // omit the errors and output of ended runs, which cost one read for each task
}

// Matches is like [TaskFilter.Matches], but also checks Prefix.
func (q *TaskQuery) Matches(job *Job) bool {
	return q.TaskFilter.Matches(job) && q.hasPrefix(job.ID)
}

func (q *TaskQuery) hasPrefix(id string) bool {
	_, own, _ := strings.Cut(id, keyspace.TaskMark)
	return strings.HasPrefix(id, q.Prefix) || !strings.Contains(q.Prefix, keyspace.TaskMark) && strings.HasPrefix(own, q.Prefix)
}

// selects reports whether a stored task matches all fields of the query.
func (q *TaskQuery) selects(spec *jobdef.Spec, state *step.State, now clock.Micros) bool {
	current := TaskState(taskindex.StateOf(state, spec.Group, now))
	notInLaneYet := current == TaskWaiting && q.State == TaskReady // the index does not show its group
	return (q.State == 0 || q.State == current || notInLaneYet) && q.matches(&spec.Job) && q.hasPrefix(spec.ID)
}

func (q *TaskQuery) pageSize() int { return min(cmp.Or(max(q.Limit, 0), taskPage), MaxBatch) }

// TaskPage returns matching tasks, and the cursor for the next page. The cursor is empty on the last
// page, but any page can be short or empty, because the cost of a call is bounded.
//
// For most states, TaskPage reads the due index, so it is quick beside a large backlog. Tasks with the
// same queue, priority and group or handler come in the order of their due times. It can miss or
// repeat a task that changes between two pages.
//
// Without a state, or with [TaskPaused] or [TaskFinished], the tasks come in the order of their job
// IDs, and the cursor is a job ID. A call then reads about 10,000 records at most. It continues while
// all of them are outside the caller's admin.Access, and returns [ErrInvalid] after about 100,000.
func (s *Scheduler) TaskPage(ctx context.Context, q TaskQuery) (tasks []JobStatus, next string, err error) {
	if q.State == 0 || q.State == TaskPaused || q.State == TaskFinished {
		scan := taskScan{TaskQuery: &q, scheduler: s, access: authz.Of(ctx)}
		tasks, next, err = scan.page(ctx)
	} else {
		var keys []string
		keys, next, err = s.findTasks(ctx, q.search(authz.Of(ctx)), q.After)
		if err == nil && len(keys) > 0 {
			tasks, err = s.readTasks(ctx, keys, &q)
		}
	}
	if err != nil {
		return nil, "", fmt.Errorf("list %s: %w", strings.TrimSpace(q.State.String()+" tasks"), err)
	}
	return tasks, next, nil
}

// search returns the query in the terms of the index, without its cursor.
func (q *TaskQuery) search(access authz.Access) *taskindex.Search {
	return &taskindex.Search{
		State:   taskindex.State(q.State),
		Queues:  []string{q.Queue},
		Group:   q.Group,
		Limit:   q.pageSize(),
		Matches: func(task *taskindex.Task) bool { return q.mayMatch(task, access) && q.hasPrefix(task.Job().ID) },
		Reveals: func(task *taskindex.Task) bool { return mayLearnKey(task, access) },
	}
}

// findTasks returns the keys of a page of tasks, some of which may not match.
func (s *Scheduler) findTasks(ctx context.Context, search *taskindex.Search, after string) (keys []string, next string, err error) {
	if search.State < taskindex.Ready || search.State > taskindex.Failed {
		return nil, "", errUnknownTaskState()
	}
	search.After, err = decodeTaskCursor(after)
	if err != nil {
		return nil, "", err
	}

	index, err := s.indexFor(ctx, search)
	if err != nil {
		return nil, "", err
	}
	keys, cursor, err := index.Find(ctx, search)
	return keys, encodeTaskCursor(cursor), err
}

// indexFor opens the index, and gives a search that names no queue all of them. The failed tasks
// share one list, which needs neither the queues nor the store's time.
func (s *Scheduler) indexFor(ctx context.Context, search *taskindex.Search) (index *taskindex.Index, err error) {
	if search.State == taskindex.Failed {
		return taskindex.Open(ctx, s.client, s.clock.StoreTime())
	}
	if search.Queues[0] == "" {
		if search.Queues, _, err = s.requests.QueueNames(ctx); err != nil {
			return nil, err
		}
	}
	index, _, err = s.requests.OpenIndex(ctx)
	return index, err
}

// readTasks returns the status of those tasks that still match the query.
func (s *Scheduler) readTasks(ctx context.Context, keys []string, q *TaskQuery) (tasks []JobStatus, err error) {
	names, err := s.requests.PodNames(ctx)
	if err != nil {
		return nil, err
	}
	recs, err := s.client.FailFast().Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, err
	}

	now := s.clock.StoreTime()
	for i := range recs {
		state, spec := step.DecodeRecord(&recs[i])
		if spec == nil || !q.selects(spec, &state, now) || !authz.Of(ctx).AllowsJob(admintype.RoleViewer, &spec.Job) {
			continue
		}
		status, err := s.listedTask(ctx, q, recs[i].Version, spec, &state)
		if err != nil {
			return nil, err
		}
		status.setPodNames(names)
		tasks = append(tasks, status)
	}
	return tasks, nil
}

// listedTask returns the status of a task, with the details that the query asks for.
func (s *Scheduler) listedTask(ctx context.Context, q *TaskQuery, version uint64, spec *jobdef.Spec, state *step.State) (status JobStatus, err error) {
	status = statusOf(version, spec, state, s.clock.StoreTime())
	if !q.Brief {
		err = s.addDetails(ctx, &status, state, spec)
	}
	return status, err
}

// encodeTaskCursor returns "TIME-KEY.QUEUE" with the names in base64, or "" at the end of a search.
// The list of failed tasks omits ".QUEUE".
func encodeTaskCursor(c taskindex.Cursor) string {
	if c.Queue == "" {
		return ""
	}
	text := fmt.Sprintf("%d-%s", c.At, base64.RawURLEncoding.EncodeToString([]byte(c.Key)))
	if c.Queue != keyspace.FailedQueue {
		text += "." + base64.RawURLEncoding.EncodeToString([]byte(c.Queue))
	}
	return text
}

func decodeTaskCursor(text string) (taskindex.Cursor, error) {
	if text == "" {
		return taskindex.Cursor{}, nil
	}
	timeText, names, complete := strings.Cut(text, "-")
	keyText, queueText, _ := strings.Cut(names, ".")
	at, timeErr := strconv.ParseInt(timeText, 10, 64)
	key, keyErr := base64.RawURLEncoding.DecodeString(keyText)
	queue, queueErr := base64.RawURLEncoding.DecodeString(queueText)
	if !complete || cmp.Or(timeErr, keyErr, queueErr) != nil || at <= 0 || clock.Micros(at) > clock.MaxInstant {
		return taskindex.Cursor{}, errBadCursor()
	}
	return taskindex.Cursor{Queue: cmp.Or(string(queue), keyspace.FailedQueue), At: clock.Micros(at), Key: string(key)}, nil
}

func errUnknownTaskState() error {
	return &FieldError{Field: "state", Problem: "the state is unknown", Remedy: "use one of the declared constants"}
}

func errBadCursor() error {
	return &FieldError{
		Field:   "after",
		Problem: "the cursor is not valid",
		Remedy:  "use the cursor that was returned with the previous page",
	}
}
