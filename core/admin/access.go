package admin

import (
	"context"
	"iter"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// An Access is the union of some grants. An empty Access allows nothing.
type Access []admintype.Grant

// WithAccess returns a copy of ctx that limits the methods of a [Client] and a [core.Scheduler] to the
// given access. Lists, counts and surveys then omit the jobs outside the scope. Other operations on such
// jobs return [core.ErrForbidden]. A context without an Access may do everything.
func WithAccess(ctx context.Context, a Access) context.Context {
	return authz.With(ctx, authz.Access(a))
}

// Allows reports whether a has the role for at least some jobs.
func (a Access) Allows(role admintype.Role) bool { return authz.Access(a).Allows(role) }

// AllowsAll reports whether a has the role without a limit on the scope.
func (a Access) AllowsAll(role admintype.Role) bool { return authz.Access(a).AllowsAll(role) }

// AllowsJob reports whether a has the role for the job.
func (a Access) AllowsJob(role admintype.Role, j *core.Job) bool {
	return authz.Access(a).AllowsJob(role, (*jobdef.Job)(j))
}

// AllowsQueue reports whether a has the role for the counts of a queue. That needs a grant that names
// the queue or has no limit on its scope.
func (a Access) AllowsQueue(role admintype.Role, name string) bool {
	return authz.Access(a).AllowsQueue(role, name)
}

// CheckVisible returns [core.ErrForbidden] unless the [Access] of ctx may read the job with the given
// ID. Use it to protect data about the job that is kept outside the store.
func (c *Client) CheckVisible(ctx context.Context, id string) error {
	return authz.CheckVisible(ctx, c.client, id)
}

// VisibleOutcomes returns the outcomes whose jobs the access in ctx may see (see [WithAccess]). Use it
// for outcomes from another source, such as an archive.
func (c *Client) VisibleOutcomes(ctx context.Context, all iter.Seq2[core.Outcome, error]) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		visibility := authz.NewVisibility(ctx, c.client)
		for o, err := range all {
			visible := false
			if err == nil {
				visible, err = visibility.Of(ctx, o.Job)
			}
			if err != nil {
				yield(core.Outcome{}, err)
				return
			}
			if visible && !yield(o, nil) {
				return
			}
		}
	}
}
