package core

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// failedPage is the number of failed tasks that are read at a time.
const failedPage = 100

// FailedTasks returns an iterator over the tasks whose last attempt failed, timed out or was lost.
// It also lists an at-most-once task that was skipped after a rollback of the store. The tasks are
// sorted by their expiry time. The iteration stops after the first error.
//
// The cost does not depend on the number of other tasks. Each status includes the error and the
// output of the failed attempt. To remove a task from the list, call [Scheduler.RetryTask] or
// [Scheduler.Delete].
func (s *Scheduler) FailedTasks(ctx context.Context) iter.Seq2[JobStatus, error] {
	return func(yield func(JobStatus, error) bool) {
		var q FailedTaskQuery
		for {
			tasks, next, err := s.FailedTaskPage(ctx, q)
			if err != nil {
				yield(JobStatus{}, err)
				return
			}
			for i := range tasks {
				if !yield(tasks[i], nil) {
					return
				}
			}
			q.After = next
			if next == "" {
				return
			}
		}
	}
}

// A FailedTaskQuery selects a page for [Scheduler.FailedTaskPage].
type FailedTaskQuery struct {
	After string // cursor returned with the previous page; empty for the first page
	Limit int    // maximum number of tasks; the default is 100, and the maximum is [MaxBatch]
	Brief bool   // omit errors and output, which cost one read for each task
}

// FailedTaskPage returns one page of [Scheduler.FailedTasks] and the cursor for the next page. The
// cursor is empty on the last page. It stays valid when tasks are retried or deleted.
func (s *Scheduler) FailedTaskPage(ctx context.Context, q FailedTaskQuery) (tasks []JobStatus, next string, err error) {
	fail := func(err error) ([]JobStatus, string, error) { return nil, "", fmt.Errorf("list failed tasks: %w", err) }
	keys, next, err := s.failedKeys(ctx, q)
	if err != nil {
		return fail(err)
	}
	if len(keys) == 0 {
		return nil, "", nil
	}
	names, err := s.podNames(ctx)
	if err != nil {
		return fail(err)
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return fail(err)
	}

	for i := range recs {
		state, spec := step.DecodeRecord(&recs[i])
		if spec == nil || !state.EndedInFailure() || !accessOf(ctx).allowsJob(RoleViewer, &spec.Job) {
			continue // the task may have been retried or deleted since the index was read
		}
		status := statusOf(recs[i].Version, spec, &state, s.clock.Now().Store)
		if !q.Brief {
			if err := s.addDetails(ctx, &status, &state, spec); err != nil {
				return fail(err)
			}
		}
		status.setPodNames(names)
		tasks = append(tasks, status)
	}
	return tasks, next, nil
}

// failedKeys reads the keys of a page of failed tasks from the index. A cursor holds the expiry
// time and the key of the page's last entry.
func (s *Scheduler) failedKeys(ctx context.Context, q FailedTaskQuery) (keys []string, next string, err error) {
	limit := min(cmp.Or(max(q.Limit, 0), failedPage), MaxBatch)
	index := DueQuery{Queue: keyspace.FailedQueue, Limit: min(limit+1, MaxBatch)}
	if q.After != "" {
		expiry, key, _ := strings.Cut(q.After, "-")
		at, err := strconv.ParseInt(expiry, 10, 64)
		id, keyErr := base64.RawURLEncoding.DecodeString(key)
		validTime := err == nil && at > 0 && clock.Micros(at) <= clock.MaxInstant
		validKey := keyErr == nil && len(id) > 0
		if !validTime || !validKey {
			return nil, "", &FieldError{
				Field:   "after",
				Problem: "the cursor is not valid",
				Remedy:  "use the cursor that was returned with the previous page",
			}
		}
		index.From = clock.Micros(at).Time()
		index.AfterKey = string(id)
	}

	var recs []Record
	for page, err := range s.client.IndexPages(ctx, index) {
		if err != nil {
			return nil, "", err
		}
		recs = append(recs, page...)
		if len(recs) > limit {
			last := &recs[limit-1]
			next = fmt.Sprintf("%d-%s", last.Due.UnixMicro(), base64.RawURLEncoding.EncodeToString([]byte(last.Key)))
			return storeio.KeysOf(recs[:limit]), next, nil
		}
	}
	return storeio.KeysOf(recs), "", nil
}

// CountFailedTasks returns the number of tasks that [Scheduler.FailedTasks] lists. It stops
// counting at limit.
func (s *Scheduler) CountFailedTasks(ctx context.Context, limit int) (int, error) {
	if !accessOf(ctx).AllowsAll(RoleViewer) { // only the first entries are checked, so that the cost stays bounded
		tasks, _, err := s.FailedTaskPage(ctx, FailedTaskQuery{Limit: MaxBatch, Brief: true})
		return min(len(tasks), limit), err
	}
	n, err := s.client.CountIndexed(ctx, DueQuery{Queue: keyspace.FailedQueue}, limit)
	if err != nil {
		return 0, fmt.Errorf("count failed tasks: %w", err)
	}
	return n, nil
}
