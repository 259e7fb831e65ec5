package authz

import (
	"context"
	"iter"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A Visibility decides which jobs a reader may see, given only their IDs. It remembers its answers.
type Visibility struct {
	client *storeio.Client
	access Access
	known  map[string]bool
}

// NewVisibility returns the visibility for the access in ctx.
func NewVisibility(ctx context.Context, client *storeio.Client) *Visibility {
	return &Visibility{client: client, access: Of(ctx)}
}

// Of reports whether the job is visible. If the scope depends on a queue or a handler, a job that
// no longer exists is not visible.
func (v *Visibility) Of(ctx context.Context, id string) (bool, error) {
	if v.access.AllowsAnyJob(admintype.RoleViewer, id) {
		return true, nil
	}
	if !v.access.AdmitsID(admintype.RoleViewer, id) {
		return false, nil
	}
	if visible, ok := v.known[id]; ok {
		return visible, nil
	}
	rec, err := v.client.Get(ctx, keyspace.JobPrefix+id)
	if err != nil {
		return false, err
	}
	state, spec := step.DecodeRecord(&rec)
	v.known = lazymap.Set(v.known, id, HasScope(spec, &state) && v.access.AllowsJob(admintype.RoleViewer, &spec.Job))
	return v.known[id], nil
}

// CheckVisible returns [errs.ErrForbidden] unless the access in ctx may read the job with the given ID.
func CheckVisible(ctx context.Context, client *storeio.Client, id string) error {
	visible, err := NewVisibility(ctx, client).Of(ctx, id)
	if err == nil && !visible {
		return Forbidden(ctx, admintype.RoleViewer, "the job %q", id)
	}
	return err
}

// HasScope reports whether a stored definition determines who has access to its job. The definition
// of a deleted job does so until the job is idle.
func HasScope(spec *jobdef.Spec, state *step.State) bool {
	if spec == nil {
		return false
	}
	return state.Mode != step.ModeDeleted || !state.Idle()
}

// A Range is a range of job IDs.
type Range struct {
	Prefix    string
	After     string
	SkipTasks bool
}

// VisiblePrefixes returns sorted, disjoint prefixes that cover the IDs in the range of q that access
// can see.
func VisiblePrefixes(ctx context.Context, store storeio.Store, access Access, q Range) (prefixes []string, err error) {
	var handlers []string
	if !q.SkipTasks && access.listsByPrefix() {
		handlers, err = sharedHandlers(ctx, store, q)
	}
	return access.Prefixes(q.Prefix, handlers), err
}

// VisiblePages is like jobPages, but leaves out the key ranges that access cannot see. The caller
// must still check each job.
func VisiblePages(ctx context.Context, store storeio.Store, access Access, q Range) iter.Seq2[[]storetype.Record, error] {
	return func(yield func([]storetype.Record, error) bool) {
		prefixes, err := VisiblePrefixes(ctx, store, access, q)
		if err != nil {
			yield(nil, err)
			return
		}
		for _, prefix := range prefixes {
			list := storetype.ListQuery{Prefix: keyspace.JobPrefix + prefix}
			if q.After != "" {
				list.After = keyspace.JobPrefix + q.After
			}
			for page, err := range storeio.JobPages(ctx, store, list, q.SkipTasks) {
				if !yield(page, err) || err != nil {
					return
				}
			}
		}
	}
}

// VisibleOverrides converts the overrides that the access may read. A group's name can identify a tenant,
// whereas a queue's rate concerns everyone, like a hold.
func VisibleOverrides(list records.Overrides, access Access) (visible []admintype.Override) {
	for i := range list {
		o := &list[i]
		if o.Group == "" || access.AllowsName(admintype.RoleViewer, o.Group) {
			visible = append(visible, admintype.Override(*o))
		}
	}
	return visible
}
