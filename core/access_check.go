package core

import (
	"context"
	"iter"
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// authorize returns an error unless a allows the request's events on the job as it is stored now. The
// write that follows is a compare-and-set, so the job cannot leave the scope in between.
func (req *request) authorize(a Access) error {
	if a.AllowsAll(RoleEditor) {
		return nil
	}
	var old *jobdef.Job
	if req.spec != nil && (req.state.Mode != step.ModeDeleted || !req.state.Idle()) {
		old = &req.spec.Job
	}
	for i := range req.events {
		event := &req.events[i]
		role := requiredRole(event)
		if !a.admitsID(role, req.id) || old != nil && !a.allowsJob(role, old) {
			req.spec = nil // results must not reveal the definition
			return a.deny(role, "this job")
		}
		if event.Job == nil {
			continue
		}
		if !a.allowsJob(role, event.Job) {
			return a.deny(role, "a job in the queue %q with the handler %q", event.Job.QueueName(), event.Job.HandlerName())
		}
		if !event.Once { // RunWith copies the links of a job that is in the scope
			if err := req.authorizeLinks(a, old, event.Job); err != nil {
				return err
			}
		}
	}
	return nil
}

func requiredRole(event *step.Event) Role {
	switch {
	case event.Task && !event.Create: // cancels or reschedules a task
		return RoleOperator
	case event.Type == step.EventPut, event.Type == step.EventDelete, event.Type == step.EventRemovedFromSource:
		return RoleEditor
	}
	return RoleOperator
}

// authorizeLinks checks the group and the downstream jobs that a definition adds. Through them, a job
// could slow down or start the jobs of another team.
func (req *request) authorizeLinks(a Access, old, j *jobdef.Job) error {
	if old == nil {
		old = &jobdef.Job{}
	}
	sameGroup := j.Group == old.Group && j.GroupLimit == old.GroupLimit && j.GroupRate == old.GroupRate
	if j.Group != "" && !sameGroup && !a.allowsName(RoleEditor, j.Group) {
		return a.deny(RoleEditor, "the group %q", j.Group)
	}
	for _, lists := range [][2][]string{{old.OnSuccess, j.OnSuccess}, {old.OnFailure, j.OnFailure}, {old.OnEnd, j.OnEnd}} {
		for _, id := range lists[1] {
			if slices.Contains(lists[0], id) || a.allowsAnyJob(RoleOperator, id) {
				continue
			}
			recs, err := req.calendars.get(GetQuery{Keys: []string{keyspace.JobPrefix + id}, Spec: true})
			if err != nil {
				return err
			}
			state, spec := step.DecodeRecord(&recs[0])
			if exists := spec != nil && state.Mode != step.ModeDeleted; exists && !a.allowsJob(RoleOperator, &spec.Job) || !exists && !a.allowsName(RoleOperator, id) {
				return a.deny(RoleOperator, "the downstream job %q", id)
			}
		}
	}
	return nil
}

// A visibility decides which jobs a reader may see, given only their IDs. It remembers its answers.
type visibility struct {
	s      *Scheduler
	access Access
	known  map[string]bool
}

func (s *Scheduler) newVisibility(ctx context.Context) *visibility {
	return &visibility{s: s, access: accessOf(ctx)}
}

// of reports whether the job is visible. If the scope depends on a queue or a handler, a job that no
// longer exists is not visible.
func (v *visibility) of(ctx context.Context, id string) (bool, error) {
	if all := v.access.allowsAnyJob(RoleViewer, id); all || !v.access.admitsID(RoleViewer, id) {
		return all, nil
	}
	if visible, ok := v.known[id]; ok {
		return visible, nil
	}
	rec, err := v.s.client.Get(ctx, keyspace.JobPrefix+id)
	if err != nil {
		return false, err
	}
	state, spec := step.DecodeRecord(&rec)
	v.known = lazymap.Set(v.known, id, spec != nil && (state.Mode != step.ModeDeleted || !state.Idle()) && v.access.allowsJob(RoleViewer, &spec.Job))
	return v.known[id], nil
}

// CheckVisible returns [ErrForbidden] unless the [Access] of ctx may read the job with the given ID. Use
// it to protect data about the job that is kept outside the store.
func (s *Scheduler) CheckVisible(ctx context.Context, id string) error {
	visible, err := s.newVisibility(ctx).of(ctx, id)
	if err == nil && !visible {
		return forbidden(ctx, RoleViewer, "the job %q", id)
	}
	return err
}

// visiblePages is like jobPages, but leaves out the key ranges that a cannot see. The caller must still
// check each job.
func visiblePages(ctx context.Context, store Store, a Access, q JobQuery) iter.Seq2[[]Record, error] {
	return func(yield func([]Record, error) bool) {
		for _, prefix := range a.prefixes(q.Prefix) {
			list := ListQuery{Prefix: keyspace.JobPrefix + prefix}
			if q.After != "" {
				list.After = keyspace.JobPrefix + q.After
			}
			for page, err := range jobPages(ctx, store, list, q.SkipTasks) {
				if !yield(page, err) || err != nil {
					return
				}
			}
		}
	}
}

// authorizeCalendar returns an error unless ctx may change the calendar and every job that uses it. It
// returns a context that may read and update those jobs.
func (s *Scheduler) authorizeCalendar(ctx context.Context, name string) (context.Context, error) {
	a, all := accessOf(ctx), WithAccess(ctx, fullAccess)
	if a.AllowsAll(RoleEditor) {
		return all, nil
	}
	if !a.allowsName(RoleEditor, name) {
		return nil, forbidden(ctx, RoleEditor, "the calendar %q", name)
	}
	for job, err := range s.Jobs(all, JobQuery{SkipTasks: true}) {
		if err != nil {
			return nil, err
		}
		if slices.Contains(job.DaysOff, name) && !a.AllowsJob(RoleEditor, &job.Job) {
			return nil, forbidden(ctx, RoleEditor, "all jobs that use the calendar %q", name)
		}
	}
	return all, nil
}
