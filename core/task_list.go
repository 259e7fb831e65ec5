package core

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// taskPage is the default number of tasks on a page.
const taskPage = 100

// A TaskQuery selects a page for [Scheduler.TaskPage].
type TaskQuery struct {
	TaskFilter // State is required, and cannot be [TaskPaused] or [TaskFinished]

	After string // cursor returned with the previous page; empty for the first page
	Limit int    // maximum number of tasks; the default is 100, and the maximum is [MaxBatch]
	Brief bool   // omit the errors and output of ended runs, which cost one read for each task
}

// TaskPage returns tasks in one state, and the cursor for the next page. The cursor is empty on the
// last page, but any page can be short or empty. Tasks with the same queue, priority and group or
// handler come in the order of their due times.
//
// TaskPage reads the due index, so it is quick beside a large backlog. It can miss or repeat a task
// that changes between two pages. To visit every task, use [Scheduler.Jobs].
func (s *Scheduler) TaskPage(ctx context.Context, q TaskQuery) (tasks []JobStatus, next string, err error) {
	keys, next, err := s.findTasks(ctx, q.search(accessOf(ctx)), q.After)
	if err == nil && len(keys) > 0 {
		tasks, err = s.readTasks(ctx, keys, &q)
	}
	if err != nil {
		return nil, "", fmt.Errorf("list %s: %w", strings.TrimSpace(q.State.String()+" tasks"), err)
	}
	return tasks, next, nil
}

// search returns the query in the terms of the index, without its cursor.
func (q *TaskQuery) search(access Access) *taskindex.Search {
	return &taskindex.Search{
		State:   taskindex.State(q.State),
		Queues:  []string{q.Queue},
		Group:   q.Group,
		Limit:   min(cmp.Or(max(q.Limit, 0), taskPage), MaxBatch),
		Matches: func(task *taskindex.Task) bool { return q.mayMatch(task, access) },
		Reveals: func(task *taskindex.Task) bool { return mayLearnKey(task, access) },
	}
}

// findTasks returns the keys of a page of tasks, some of which may not match.
func (s *Scheduler) findTasks(ctx context.Context, search *taskindex.Search, after string) (keys []string, next string, err error) {
	if search.State < taskindex.Ready || search.State > taskindex.Failed {
		return nil, "", &FieldError{
			Field:   "state",
			Problem: "tasks can be listed only by a state in which they are counted",
			Remedy:  "use ready, waiting, running, scheduled, retrying or failed",
		}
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
		if search.Queues, _, err = s.queueNames(ctx); err != nil {
			return nil, err
		}
	}
	index, _, err = s.openIndex(ctx)
	return index, err
}

// readTasks returns the status of those tasks that still match the query.
func (s *Scheduler) readTasks(ctx context.Context, keys []string, q *TaskQuery) (tasks []JobStatus, err error) {
	names, err := s.podNames(ctx)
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
		if spec == nil || !q.matches(&spec.Job) || !accessOf(ctx).allowsJob(RoleViewer, &spec.Job) {
			continue
		}
		current := taskindex.StateOf(&state, spec.Group, now)
		notInLaneYet := current == taskindex.Waiting && q.State == TaskReady // the index does not show its group
		if current != taskindex.State(q.State) && !notInLaneYet {
			continue // the task has changed since the index was read
		}
		status := statusOf(recs[i].Version, spec, &state, now)
		if !q.Brief {
			if err := s.addDetails(ctx, &status, &state, spec); err != nil {
				return nil, err
			}
		}
		status.setPodNames(names)
		tasks = append(tasks, status)
	}
	return tasks, nil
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

func errBadCursor() error {
	return &FieldError{
		Field:   "after",
		Problem: "the cursor is not valid",
		Remedy:  "use the cursor that was returned with the previous page",
	}
}
