package request

import (
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// authorize returns an error unless access allows the request's events on the job as it is stored
// now. The write that follows is a compare-and-set, so the job cannot leave the scope in between.
func (req *Request) authorize(access authz.Access) error {
	if access.AllowsAll(req.needs(admintype.RoleEditor)) {
		return nil
	}
	var old *jobdef.Job
	if authz.HasScope(req.Spec, &req.State) {
		old = &req.Spec.Job
	}
	for i := range req.Events {
		event := &req.Events[i]
		if err := req.authorizeStored(access, event); err != nil {
			return err
		}
		if event.Job == nil {
			continue
		}
		role := req.needs(requiredRole(event))
		if !access.AllowsJob(role, event.Job) {
			return access.Deny(role, "a job in the queue %q with the handler %q", event.Job.QueueName(), event.Job.HandlerName())
		}
		if requiredRole(event) == admintype.RoleEditor && !access.AllowsStoringID(req.Id) {
			return authz.WithRemedy(access.Deny(role, "IDs that start with %q, which are reserved for monitoring", jobdef.MonitoringPrefix),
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
func (req *Request) needs(role admintype.Role) admintype.Role {
	if req.Preview {
		return admintype.RoleViewer
	}
	return role
}

// authorizeStored checks the job's ID and its stored definition. If it returns an error, the request
// has forgotten that definition, so that no result can reveal it.
func (req *Request) authorizeStored(access authz.Access, event *step.Event) error {
	role := req.needs(requiredRole(event))
	if !access.AdmitsID(role, req.Id) {
		req.Spec = nil
		return access.DenyID(role, req.Id, event)
	}
	if authz.HasScope(req.Spec, &req.State) && !access.AllowsJob(role, &req.Spec.Job) {
		req.Spec = nil
		return access.Deny(role, "this job")
	}
	return nil
}

// ConcealFailure turns the failure of a put outside the scope into a refusal. A put can fail after
// it has read the job but before it is authorized, for example because a calendar is missing.
func (req *Request) ConcealFailure(access authz.Access) {
	if req.Err == nil {
		return
	}
	if err := req.authorizeStored(access, &req.Events[0]); err != nil {
		req.Err = req.Wrap(err)
	}
}

func requiredRole(event *step.Event) admintype.Role {
	switch {
	case event.Task && !event.Create && !event.Debounces(): // cancels or reschedules a task
		return admintype.RoleOperator
	case event.Type == step.EventPut, event.Type == step.EventDelete, event.Type == step.EventRemovedFromSource:
		return admintype.RoleEditor
	}
	return admintype.RoleOperator
}

// authorizeLinks checks the group and the downstream jobs that a definition adds. Through them, a
// job could slow down or start the jobs of another team.
func (req *Request) authorizeLinks(access authz.Access, old, job *jobdef.Job) error {
	if old == nil {
		old = &jobdef.Job{}
	}
	sameGroup := job.Group == old.Group && job.GroupLimit == old.GroupLimit && job.GroupRate == old.GroupRate
	if role := req.needs(admintype.RoleEditor); job.Group != "" && !sameGroup && !access.AllowsName(role, job.Group) {
		return access.Deny(role, "the group %q", job.Group)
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
func (req *Request) authorizeDownstream(access authz.Access, before, after []string) error {
	role := req.needs(admintype.RoleOperator)
	for _, id := range after {
		if slices.Contains(before, id) || access.AllowsAnyJob(role, id) {
			continue
		}
		recs, err := req.calendars.get(storetype.GetQuery{Keys: []string{keyspace.JobPrefix + id}, Spec: true})
		if err != nil {
			return err
		}
		state, spec := step.DecodeRecord(&recs[0])
		allowed := access.AllowsName(role, id) // a missing job has no queue or handler to check
		if spec != nil && state.Mode != step.ModeDeleted {
			allowed = access.AllowsJob(role, &spec.Job)
		}
		if !allowed {
			return access.Deny(role, "the downstream job %q", id)
		}
	}
	return nil
}
