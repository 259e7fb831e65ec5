package core

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Role is a level of access. Each role includes the roles before it.
type Role uint8

// Roles.
const (
	RoleViewer   Role = iota + 1 // reads jobs, runs and output
	RoleOperator                 // also pauses, skips, runs, cancels and retries, without changing what runs
	RoleEditor                   // also creates, changes and deletes jobs, tasks and calendars
	RoleAdmin                    // also manages tokens and maintenance
)

//nolint:gochecknoglobals // constant table
var roleNames = []string{"", "viewer", "operator", "editor", "admin"}

// String returns the role's name.
func (r Role) String() string { return format.EnumString("role", roleNames, uint8(r)) }

// MarshalText returns the role's name.
func (r Role) MarshalText() ([]byte, error) { return format.EnumText("role", roleNames, uint8(r)) }

// UnmarshalText parses the name of a role.
func (r *Role) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(r, "role", roleNames, b)
}

// A Grant gives a role for the jobs in a scope. A job is in the scope if it matches each list that
// is not empty.
//
// A prefix matches the start of a job ID. It also matches the start of a task's own ID ([Task.ID]),
// unless the name of the task's handler contains a slash. A generated ID matches no prefix.
//
// Groups, calendars and locks have no queue or handler. They are in a limited scope only if their
// names start with one of its Prefixes. A limited scope cannot create or edit a job whose ID starts
// with "belfry:" (see [Job.IsMonitoring]).
type Grant struct {
	Role     Role     `json:"role"`
	Prefixes []string `json:"prefixes,omitempty"` // prefixes of job IDs and task IDs
	Queues   []string `json:"queues,omitempty"`
	Handlers []string `json:"handlers,omitempty"`
}

func (g *Grant) unlimited() bool { return len(g.Prefixes)+len(g.Queues)+len(g.Handlers) == 0 }

func (g *Grant) hasPrefixOf(name string) bool {
	return slices.ContainsFunc(g.Prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// admitsID reports whether the scope can include a job with the given ID.
func (g *Grant) admitsID(id string) bool {
	return len(g.Prefixes) == 0 || g.hasPrefixOf(id) || g.hasPrefixOfTask(id)
}

func (g *Grant) covers(j *jobdef.Job) bool {
	listed := func(list []string, name string) bool { return len(list) == 0 || slices.Contains(list, name) }
	return g.admitsID(j.ID) && listed(g.Queues, j.QueueName()) && listed(g.Handlers, j.HandlerName())
}

// describe returns the role and the scope for an error message.
func (g *Grant) describe() string {
	parts := []string{g.Role.String()}
	add := func(label string, list []string) {
		if len(list) > 0 {
			parts = append(parts, label+" "+strings.Join(list, " or "))
		}
	}
	add("prefix", g.Prefixes)
	add("queue", g.Queues)
	add("handler", g.Handlers)
	return "(" + strings.Join(parts, ", ") + ")"
}

// An Access is the union of some grants. An empty Access allows nothing.
type Access []Grant

func (a Access) some(role Role, ok func(*Grant) bool) bool {
	return slices.ContainsFunc(a, func(g Grant) bool { return g.Role >= role && ok(&g) })
}

// Allows reports whether a has the role for at least some jobs.
func (a Access) Allows(role Role) bool { return a.some(role, func(*Grant) bool { return true }) }

// AllowsAll reports whether a has the role without a limit on the scope.
func (a Access) AllowsAll(role Role) bool { return a.some(role, (*Grant).unlimited) }

// AllowsJob reports whether a has the role for the job.
func (a Access) AllowsJob(role Role, j *Job) bool { return a.allowsJob(role, j.internal()) }

func (a Access) allowsJob(role Role, j *jobdef.Job) bool {
	return a.some(role, func(g *Grant) bool { return g.covers(j) })
}

// allowsStoringID reports whether a may store a definition under an ID in its scope. Monitoring jobs
// start during a hold, so their prefix is closed to every limited scope.
func (a Access) allowsStoringID(id string) bool {
	return !strings.HasPrefix(id, jobdef.MonitoringPrefix) || a.AllowsAll(RoleEditor)
}

// AllowsQueue reports whether a has the role for the counts of a queue. That needs a grant that names
// the queue or has no limit on its scope.
func (a Access) AllowsQueue(role Role, name string) bool {
	return a.some(role, func(g *Grant) bool { return g.unlimited() || slices.Contains(g.Queues, name) })
}

// allowsName reports whether a has the role for a group, a calendar or a lock.
func (a Access) allowsName(role Role, name string) bool {
	return a.some(role, func(g *Grant) bool { return g.unlimited() || g.hasPrefixOf(name) })
}

// allowsAnyJob reports whether a has the role for every job that could have the given ID.
func (a Access) allowsAnyJob(role Role, id string) bool {
	return a.some(role, func(g *Grant) bool { return g.admitsID(id) && len(g.Queues)+len(g.Handlers) == 0 })
}

// admitsID reports whether a has the role for some job that could have the given ID.
func (a Access) admitsID(role Role, id string) bool {
	return a.some(role, func(g *Grant) bool { return g.admitsID(id) })
}

// prefixes returns sorted, disjoint prefixes that cover the visible job IDs with the given prefix.
// Tasks that are visible because of their own IDs are covered only for the given handlers.
func (a Access) prefixes(within string, handlers []string) []string {
	var all []string
	for _, g := range a {
		if len(g.Prefixes) == 0 {
			return []string{within}
		}
		all = append(all, g.Prefixes...)
		for _, handler := range handlers {
			for _, p := range g.Prefixes {
				all = append(all, TaskID(handler, p))
			}
		}
	}
	if slices.ContainsFunc(all, func(p string) bool { return strings.HasPrefix(within, p) }) {
		return []string{within}
	}
	all = slices.DeleteFunc(all, func(p string) bool { return !strings.HasPrefix(p, within) })
	slices.Sort(all)
	var disjoint []string
	for _, p := range all {
		if n := len(disjoint); n == 0 || !strings.HasPrefix(p, disjoint[n-1]) {
			disjoint = append(disjoint, p)
		}
	}
	return disjoint
}

type accessKey struct{}

// WithAccess returns a copy of ctx that limits the methods of a [Scheduler] to the given access.
// Lists, counts and surveys then omit the jobs outside the scope. Other operations on such
// jobs return [ErrForbidden]. A context without an Access may do everything.
func WithAccess(ctx context.Context, a Access) context.Context {
	return context.WithValue(ctx, accessKey{}, a)
}

//nolint:gochecknoglobals // never modified
var fullAccess = Access{{Role: RoleAdmin}}

func accessOf(ctx context.Context) Access {
	if a, ok := ctx.Value(accessKey{}).(Access); ok {
		return a
	}
	return fullAccess
}

// deny returns an [ErrForbidden] that names the missing permission and the permissions of a.
func (a Access) deny(role Role, format string, args ...any) error {
	has := convertAll(a, func(g Grant) string { return g.describe() })
	problem := "this needs the %s role for %s"
	if a.Allows(role) {
		problem = "the token's scope does not include %[2]s"
	}
	missing := fmt.Sprintf(problem, role, fmt.Sprintf(format, args...))
	return fmt.Errorf("%w: %s; the token has %s", ErrForbidden, missing, strings.Join(has, " and "))
}

func withRemedy(err error, remedy string) error { return fmt.Errorf("%w; %s", err, remedy) }

func forbidden(ctx context.Context, role Role, format string, args ...any) error {
	return accessOf(ctx).deny(role, format, args...)
}

// requireAdmin returns an error unless ctx may administer the whole cluster.
func requireAdmin(ctx context.Context) error {
	if !accessOf(ctx).AllowsAll(RoleAdmin) {
		return forbidden(ctx, RoleAdmin, "the whole cluster")
	}
	return nil
}

// requireQueueAdmin returns an error unless ctx may administer all jobs and tasks of a queue.
func requireQueueAdmin(ctx context.Context, queue string) error {
	owns := func(g *Grant) bool {
		return g.unlimited() || slices.Contains(g.Queues, queue) && len(g.Prefixes)+len(g.Handlers) == 0
	}
	if !accessOf(ctx).some(RoleAdmin, owns) {
		return forbidden(ctx, RoleAdmin, "the whole queue %q", queue)
	}
	return nil
}
