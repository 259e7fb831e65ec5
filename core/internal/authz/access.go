// Package authz decides what the caller of an operation may do, given the grants in its context (R34).
package authz

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// Unlimited reports whether the grant covers every job.
func (g *Grant) Unlimited() bool { return len(g.Prefixes)+len(g.Queues)+len(g.Handlers) == 0 }

func (g *Grant) hasPrefixOf(name string) bool {
	return slices.ContainsFunc(g.Prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// AdmitsID reports whether the scope can include a job with the given ID.
func (g *Grant) AdmitsID(id string) bool {
	return len(g.Prefixes) == 0 || g.hasPrefixOf(id) || g.hasPrefixOfTask(id)
}

func (g *Grant) covers(j *jobdef.Job) bool {
	listed := func(list []string, name string) bool { return len(list) == 0 || slices.Contains(list, name) }
	return g.AdmitsID(j.ID) && listed(g.Queues, j.QueueName()) && listed(g.Handlers, j.HandlerName())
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

// A Grant is a grant with the methods that decide on its scope.
type Grant admintype.Grant

// An Access is the union of some grants. An empty Access allows nothing.
type Access []admintype.Grant

// Some reports whether a grant with at least the role satisfies ok.
func (a Access) Some(role admintype.Role, ok func(*Grant) bool) bool {
	return slices.ContainsFunc(a, func(g admintype.Grant) bool { return g.Role >= role && ok((*Grant)(&g)) })
}

// Allows reports whether a has the role for at least some jobs.
func (a Access) Allows(role admintype.Role) bool {
	return a.Some(role, func(*Grant) bool { return true })
}

// AllowsAll reports whether a has the role without a limit on the scope.
func (a Access) AllowsAll(role admintype.Role) bool {
	return a.Some(role, (*Grant).Unlimited)
}

// AllowsJob reports whether a has the role for the job.
func (a Access) AllowsJob(role admintype.Role, j *jobdef.Job) bool {
	return a.Some(role, func(g *Grant) bool { return g.covers(j) })
}

// AllowsStoringID reports whether a may store a definition under an ID in its scope. Monitoring jobs
// start during a hold, so their prefix is closed to every limited scope.
func (a Access) AllowsStoringID(id string) bool {
	return !strings.HasPrefix(id, jobdef.MonitoringPrefix) || a.AllowsAll(admintype.RoleEditor)
}

// AllowsQueue reports whether a has the role for the counts of a queue. That needs a grant that names
// the queue or has no limit on its scope.
func (a Access) AllowsQueue(role admintype.Role, name string) bool {
	return a.Some(role, func(g *Grant) bool { return g.Unlimited() || slices.Contains(g.Queues, name) })
}

// AllowsName reports whether a has the role for a group, a calendar or a lock.
func (a Access) AllowsName(role admintype.Role, name string) bool {
	return a.Some(role, func(g *Grant) bool { return g.Unlimited() || g.hasPrefixOf(name) })
}

// AllowsAnyJob reports whether a has the role for every job that could have the given ID.
func (a Access) AllowsAnyJob(role admintype.Role, id string) bool {
	return a.Some(role, func(g *Grant) bool { return g.AdmitsID(id) && len(g.Queues)+len(g.Handlers) == 0 })
}

// AdmitsID reports whether a has the role for some job that could have the given ID.
func (a Access) AdmitsID(role admintype.Role, id string) bool {
	return a.Some(role, func(g *Grant) bool { return g.AdmitsID(id) })
}

// Prefixes returns sorted, disjoint prefixes that cover the visible job IDs with the given prefix.
// Tasks that are visible because of their own IDs are covered only for the given handlers.
func (a Access) Prefixes(within string, handlers []string) []string {
	var all []string
	for _, g := range a {
		if len(g.Prefixes) == 0 {
			return []string{within}
		}
		all = append(all, g.Prefixes...)
		for _, handler := range handlers {
			for _, p := range g.Prefixes {
				all = append(all, keyspace.TaskID(handler, p))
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

// With returns a copy of ctx that carries a.
func With(ctx context.Context, a Access) context.Context {
	return context.WithValue(ctx, accessKey{}, a)
}

// Full allows everything.
//
//nolint:gochecknoglobals // never modified
var Full = Access{{Role: admintype.RoleAdmin}}

// Of returns the Access in ctx, or [Full] if there is none.
func Of(ctx context.Context) Access {
	if a, ok := ctx.Value(accessKey{}).(Access); ok {
		return a
	}
	return Full
}

// Deny returns an [errs.ErrForbidden] that names the missing permission and the permissions of a.
func (a Access) Deny(role admintype.Role, what string, args ...any) error {
	has := format.ConvertAll(a, func(g admintype.Grant) string { return (*Grant)(&g).describe() })
	problem := "this needs the %s role for %s"
	if a.Allows(role) {
		problem = "the token's scope does not include %[2]s"
	}
	missing := fmt.Sprintf(problem, role, fmt.Sprintf(what, args...))
	return fmt.Errorf("%w: %s; the token has %s", errs.ErrForbidden, missing, strings.Join(has, " and "))
}

// WithRemedy appends a remedy to the message of err.
func WithRemedy(err error, remedy string) error { return fmt.Errorf("%w; %s", err, remedy) }

// Forbidden calls [Access.Deny] for the Access in ctx.
func Forbidden(ctx context.Context, role admintype.Role, what string, args ...any) error {
	return Of(ctx).Deny(role, what, args...)
}

// RequireAdmin returns an error unless ctx may administer the whole cluster.
func RequireAdmin(ctx context.Context) error {
	if !Of(ctx).AllowsAll(admintype.RoleAdmin) {
		return Forbidden(ctx, admintype.RoleAdmin, "the whole cluster")
	}
	return nil
}

// RequireQueueAdmin returns an error unless ctx may administer all jobs and tasks of a queue.
func RequireQueueAdmin(ctx context.Context, queue string) error {
	owns := func(g *Grant) bool {
		return g.Unlimited() || slices.Contains(g.Queues, queue) && len(g.Prefixes)+len(g.Handlers) == 0
	}
	if !Of(ctx).Some(admintype.RoleAdmin, owns) {
		return Forbidden(ctx, admintype.RoleAdmin, "the whole queue %q", queue)
	}
	return nil
}

// SeesGroupIn reports whether a may count the tasks that a group has in a queue.
func (a Access) SeesGroupIn(queue, group string) bool {
	return a.Some(admintype.RoleViewer, func(g *Grant) bool {
		inQueue := len(g.Queues) == 0 || slices.Contains(g.Queues, queue)
		return g.Unlimited() || g.hasPrefixOf(group) && inQueue
	})
}
