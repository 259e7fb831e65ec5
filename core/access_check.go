package core

import (
	"context"
	"iter"
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// authorize returns an error unless access allows the request's events on the job as it is stored
// now. The write that follows is a compare-and-set, so the job cannot leave the scope in between.
func (req *request) authorize(access Access) error {
	if access.AllowsAll(req.needs(RoleEditor)) {
		return nil
	}
	var old *jobdef.Job
	if hasScope(req.spec, &req.state) {
		old = &req.spec.Job
	}
	for i := range req.events {
		event := &req.events[i]
		if err := req.authorizeStored(access, event); err != nil {
			return err
		}
		if event.Job == nil {
			continue
		}
		role := req.needs(requiredRole(event))
		if !access.allowsJob(role, event.Job) {
			return access.deny(role, "a job in the queue %q with the handler %q", event.Job.QueueName(), event.Job.HandlerName())
		}
		if requiredRole(event) == RoleEditor && !access.allowsStoringID(req.id) {
			return withRemedy(access.deny(role, "IDs that start with %q, which are reserved for monitoring", jobdef.MonitoringPrefix),
				"use another ID, or an editor token without a scope")
		}
		if !event.Once { // RunWith copies the links of a job that is in the scope
			if err := req.authorizeLinks(access, old, event.Job); err != nil {
				return err
			}
		}
	}
	return nil
}

// needs returns the role that the request needs for a change that requires the given role.
func (req *request) needs(role Role) Role {
	if req.preview {
		return RoleViewer
	}
	return role
}

// authorizeStored checks the job's ID and its stored definition. If it returns an error, the request
// has forgotten that definition, so that no result can reveal it.
func (req *request) authorizeStored(access Access, event *step.Event) error {
	role := req.needs(requiredRole(event))
	if !access.admitsID(role, req.id) {
		req.spec = nil
		return access.denyID(role, req.id, event)
	}
	if hasScope(req.spec, &req.state) && !access.allowsJob(role, &req.spec.Job) {
		req.spec = nil
		return access.deny(role, "this job")
	}
	return nil
}

// concealFailure turns the failure of a put outside the scope into a refusal. A put can fail after
// it has read the job but before it is authorized, for example because a calendar is missing.
func (req *request) concealFailure(access Access) {
	if req.err == nil {
		return
	}
	if err := req.authorizeStored(access, &req.events[0]); err != nil {
		req.err = req.wrap(err)
	}
}

// hasScope reports whether a stored definition determines who has access to its job. The definition
// of a deleted job does so until the job is idle.
func hasScope(spec *jobdef.Spec, state *step.State) bool {
	if spec == nil {
		return false
	}
	return state.Mode != step.ModeDeleted || !state.Idle()
}

func requiredRole(event *step.Event) Role {
	switch {
	case event.Task && !event.Create && !event.Debounces(): // cancels or reschedules a task
		return RoleOperator
	case event.Type == step.EventPut, event.Type == step.EventDelete, event.Type == step.EventRemovedFromSource:
		return RoleEditor
	}
	return RoleOperator
}

// authorizeLinks checks the group and the downstream jobs that a definition adds. Through them, a
// job could slow down or start the jobs of another team.
func (req *request) authorizeLinks(access Access, old, job *jobdef.Job) error {
	if old == nil {
		old = &jobdef.Job{}
	}
	sameGroup := job.Group == old.Group && job.GroupLimit == old.GroupLimit && job.GroupRate == old.GroupRate
	if role := req.needs(RoleEditor); job.Group != "" && !sameGroup && !access.allowsName(role, job.Group) {
		return access.deny(role, "the group %q", job.Group)
	}

	if err := req.authorizeDownstream(access, old.OnSuccess, job.OnSuccess); err != nil {
		return err
	}
	if err := req.authorizeDownstream(access, old.OnFailure, job.OnFailure); err != nil {
		return err
	}
	return req.authorizeDownstream(access, old.OnEnd, job.OnEnd)
}

// authorizeDownstream checks the IDs that a change adds to one list of downstream jobs.
func (req *request) authorizeDownstream(access Access, before, after []string) error {
	role := req.needs(RoleOperator)
	for _, id := range after {
		if slices.Contains(before, id) || access.allowsAnyJob(role, id) {
			continue
		}
		recs, err := req.calendars.get(GetQuery{Keys: []string{keyspace.JobPrefix + id}, Spec: true})
		if err != nil {
			return err
		}
		state, spec := step.DecodeRecord(&recs[0])
		allowed := access.allowsName(role, id) // a missing job has no queue or handler to check
		if spec != nil && state.Mode != step.ModeDeleted {
			allowed = access.allowsJob(role, &spec.Job)
		}
		if !allowed {
			return access.deny(role, "the downstream job %q", id)
		}
	}
	return nil
}

// A visibility decides which jobs a reader may see, given only their IDs. It remembers its answers.
type visibility struct {
	scheduler *Scheduler
	access    Access
	known     map[string]bool
}

func (s *Scheduler) newVisibility(ctx context.Context) *visibility {
	return &visibility{scheduler: s, access: accessOf(ctx)}
}

// of reports whether the job is visible. If the scope depends on a queue or a handler, a job that
// no longer exists is not visible.
func (v *visibility) of(ctx context.Context, id string) (bool, error) {
	if v.access.allowsAnyJob(RoleViewer, id) {
		return true, nil
	}
	if !v.access.admitsID(RoleViewer, id) {
		return false, nil
	}
	if visible, ok := v.known[id]; ok {
		return visible, nil
	}
	rec, err := v.scheduler.client.Get(ctx, keyspace.JobPrefix+id)
	if err != nil {
		return false, err
	}
	state, spec := step.DecodeRecord(&rec)
	v.known = lazymap.Set(v.known, id, hasScope(spec, &state) && v.access.allowsJob(RoleViewer, &spec.Job))
	return v.known[id], nil
}

// CheckVisible returns [ErrForbidden] unless the [Access] of ctx may read the job with the given
// ID. Use it to protect data about the job that is kept outside the store.
func (s *Scheduler) CheckVisible(ctx context.Context, id string) error {
	visible, err := s.newVisibility(ctx).of(ctx, id)
	if err == nil && !visible {
		return forbidden(ctx, RoleViewer, "the job %q", id)
	}
	return err
}

// visiblePrefixes returns sorted, disjoint prefixes that cover the IDs in the range of q that access
// can see.
func visiblePrefixes(ctx context.Context, store Store, access Access, q JobQuery) (prefixes []string, err error) {
	var handlers []string
	if !q.SkipTasks && access.listsByPrefix() {
		handlers, err = sharedHandlers(ctx, store, q)
	}
	return access.prefixes(q.Prefix, handlers), err
}

// visiblePages is like jobPages, but leaves out the key ranges that access cannot see. The caller
// must still check each job.
func visiblePages(ctx context.Context, store Store, access Access, q JobQuery) iter.Seq2[[]Record, error] {
	return func(yield func([]Record, error) bool) {
		prefixes, err := visiblePrefixes(ctx, store, access, q)
		if err != nil {
			yield(nil, err)
			return
		}
		for _, prefix := range prefixes {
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

// authorizeCalendar returns an error unless ctx may change the calendar and every job that uses it.
// It returns a context that may read and update those jobs.
func (s *Scheduler) authorizeCalendar(ctx context.Context, name string) (context.Context, error) {
	access := accessOf(ctx)
	all := WithAccess(ctx, fullAccess)
	if access.AllowsAll(RoleEditor) {
		return all, nil
	}
	if !access.allowsName(RoleEditor, name) {
		return nil, forbidden(ctx, RoleEditor, "the calendar %q", name)
	}
	for job, err := range s.Jobs(all, JobQuery{SkipTasks: true}) {
		if err != nil {
			return nil, err
		}
		if slices.Contains(job.DaysOff, name) && !access.AllowsJob(RoleEditor, &job.Job) {
			return nil, forbidden(ctx, RoleEditor, "all jobs that use the calendar %q", name)
		}
	}
	return all, nil
}
