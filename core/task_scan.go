package core

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// Bounds of one page of a scan, in records.
const (
	maxTaskScan   = 10_000           // the scan then returns a cursor
	maxHiddenScan = 10 * maxTaskScan // the scan fails if the caller may see none of these
	firstScanPage = 32               // also the least that a request to the store counts for
)

// A taskScan reads one page of tasks in the order of their job IDs, for the queries that the due
// index cannot serve.
type taskScan struct {
	*TaskQuery

	scheduler *Scheduler
	access    authz.Access
	read      int
}

// page returns the matching tasks and the next cursor. The cursor is a job ID, so it must belong to
// a job that the caller may see.
func (t *taskScan) page(ctx context.Context) (tasks []JobStatus, next string, err error) {
	s := t.scheduler
	names, err := s.beginListing(ctx)
	if err != nil {
		return nil, "", err
	}

	for recs, err := range t.records(ctx) {
		if err != nil {
			return nil, "", err
		}
		now := s.clock.StoreTime()
		for i := range recs {
			id := strings.TrimPrefix(recs[i].Key, keyspace.JobPrefix)
			state, spec := step.DecodeRecord(&recs[i])
			visible := spec != nil && state.Mode != step.ModeDeleted && t.access.AllowsJob(admintype.RoleViewer, &spec.Job)
			if visible && spec.IsTask() && t.selects(spec, &state, now) {
				if len(tasks) == t.pageSize() {
					return tasks, next, nil
				}
				status, err := s.listedTask(ctx, t.TaskQuery, recs[i].Version, spec, &state)
				if err != nil {
					return nil, "", err
				}
				status.setPodNames(names)
				tasks = append(tasks, status)
			}
			if visible || t.access.AllowsAnyJob(admintype.RoleViewer, id) {
				next = id
			}
		}
		switch {
		case t.read >= maxTaskScan && next != "":
			return tasks, next, nil
		case t.read >= maxHiddenScan:
			return nil, "", errHiddenTasks()
		}
	}
	return tasks, "", nil
}

func errHiddenTasks() error {
	return &FieldError{
		Field:   "handler",
		Problem: fmt.Sprintf("the search stopped after about %d jobs and tasks outside the token's scope", maxHiddenScan),
		Remedy:  "name a handler and the start of an ID",
	}
}

// records yields pages of records that include all matching tasks. Once a page ends among the tasks
// of a handler, it reads only the matching ranges of that handler, so a backlog costs one page.
func (t *taskScan) records(ctx context.Context) iter.Seq2[[]Record, error] {
	return func(yield func([]Record, error) bool) {
		list := ListQuery{Prefix: keyspace.JobPrefix + t.commonPrefix(), Limit: firstScanPage}
		for last := t.After; ; {
			for _, prefix := range t.rangesBeside(last) {
				rest := ListQuery{Prefix: keyspace.JobPrefix + prefix, After: keyspace.JobPrefix + last, Limit: storeio.PageSize}
				for recs, err := range storeio.ListPages(ctx, t.list, rest) {
					if !yield(recs, err) || err != nil {
						return
					}
				}
			}

			resume := t.resumeAfter(last)
			if resume != last {
				list.Limit = firstScanPage
			}
			list.After = keyspace.JobPrefix + resume
			recs, err := t.list(ctx, list)
			if err == nil && len(recs) == 0 || !yield(recs, err) || err != nil {
				return
			}
			last = strings.TrimPrefix(recs[len(recs)-1].Key, keyspace.JobPrefix)
			list.Limit = min(2*list.Limit, MaxBatch)
		}
	}
}

// list reads records with their definitions, and counts them.
func (t *taskScan) list(ctx context.Context, q ListQuery) ([]Record, error) {
	q.Spec = true
	if left := maxTaskScan - t.read; left > 0 {
		q.Limit = min(q.Limit, left)
	}
	recs, err := t.scheduler.store.List(ctx, q)
	t.read += max(len(recs), firstScanPage)
	return recs, err
}

// commonPrefix returns a prefix of the job IDs of all matching tasks.
func (t *taskScan) commonPrefix() string {
	if t.Handler != "" {
		return t.prefixFor(t.Handler)
	}
	if strings.Contains(t.Prefix, keyspace.TaskMark) {
		return t.Prefix
	}
	return ""
}

// prefixFor returns a prefix of the job IDs of one handler's matching tasks.
func (t *taskScan) prefixFor(handler string) string {
	own := strings.TrimPrefix(t.Prefix, TaskID(handler, ""))
	if strings.HasPrefix(handler, t.Prefix) || len(own) < len(t.IDPrefix) {
		own = t.IDPrefix
	}
	return TaskID(handler, own)
}

// rangesBeside returns sorted prefixes that cover the visible, matching tasks with the same handler
// as id. It returns nil if id does not belong to a task.
func (t *taskScan) rangesBeside(id string) []string {
	handler, _, isTask := strings.Cut(id, keyspace.TaskMark)
	if !isTask {
		return nil
	}
	return t.access.Prefixes(t.prefixFor(handler), []string{handler})
}

// resumeAfter returns the position from which the scan continues once it has read id and the ranges
// beside it. It skips the rest of a namespace that is outside the scope.
func (t *taskScan) resumeAfter(id string) string {
	name, _, isTask := strings.Cut(id, keyspace.TaskMark)
	namespace, _, inNamespace := strings.Cut(name, authz.NamespaceMark)
	switch {
	case inNamespace && len(t.access.Prefixes(namespace+authz.NamespaceMark, nil)) == 0:
		return authz.EndOfRange(id)
	case isTask:
		return name + keyspace.AfterTaskMark
	}
	return id
}
