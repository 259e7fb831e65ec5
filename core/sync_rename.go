package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/jobsource"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// maxRenamed keeps [SyncOptions.Renamed] within the size of a set's record.
const maxRenamed = 50

func (d *declaration) validateRenamed(c *validate.Errors) {
	renamed := d.opts.Renamed
	if len(renamed) > maxRenamed {
		c.Field("renamed", fmt.Sprintf("the map has %d entries", len(renamed)), fmt.Sprintf("rename at most %d jobs in one release", maxRenamed))
		return
	}
	used := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(renamed)) {
		former := renamed[id]
		c.ID("renamed", former)
		switch {
		case d.job(id) == nil:
			c.Field("renamed", fmt.Sprintf("the job %q is not declared", id), "map each new ID to its former ID")
		case d.job(former) != nil:
			c.Field("renamed", fmt.Sprintf("the former ID %q is still declared", former), "remove that job from the list")
		case used[former]:
			c.Field("renamed", fmt.Sprintf("two jobs have the former ID %q", former), "remove one of the entries")
		}
		used[former] = true
	}
}

// renames returns the former ID of each declared job that has one. It includes the reverse of what the
// previous declaration has renamed.
func (a *syncAttempt) renames() map[string]string {
	all := map[string]string{}
	for id, former := range a.record.Renamed {
		if a.declaration.job(former) != nil && a.declaration.job(id) == nil {
			all[former] = id
		}
	}
	maps.Copy(all, a.declaration.opts.Renamed)
	return all
}

// rename moves jobs to their new IDs. Unless mayDelete is true, it only returns the new IDs of the jobs that
// still have to move.
func (a *syncAttempt) rename(ctx context.Context, mayDelete bool) (postponed []string, err error) { //nolint:revive // the reads are the same
	renames := a.renames()
	for _, id := range slices.Sorted(maps.Keys(renames)) {
		inherited, err := a.inheritanceOf(ctx, id, renames[id])
		switch {
		case err != nil:
		case inherited == nil:
		case !mayDelete:
			postponed = append(postponed, id)
		default:
			err = a.move(ctx, id, renames[id], inherited)
		}
		if err != nil {
			return nil, fmt.Errorf("rename job %q to %q: %w", renames[id], id, err)
		}
	}
	return postponed, nil
}

// inheritanceOf returns the state that a new job takes from its former ID. It returns nil if the job already
// exists, or if the set has no job with the former ID.
func (a *syncAttempt) inheritanceOf(ctx context.Context, id, former string) (*step.Inheritance, error) {
	keys := []string{keyspace.JobPrefix + id, keyspace.JobPrefix + former}
	recs, err := a.scheduler.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, err
	}
	a.progressed()
	if state, spec := step.DecodeRecord(&recs[0]); spec != nil && state.Mode != step.ModeDeleted {
		return nil, nil //nolint:nilnil // documented above
	}
	state, spec := step.DecodeRecord(&recs[1])
	if spec == nil || state.Mode == step.ModeDeleted || spec.Source != "" && !jobsource.Matches(spec.Source, a.name) {
		var interrupted *step.Inheritance // from a move in either direction, which may have begun after the attempt
		err := a.ifCurrent(ctx, func(record *records.Sync) bool {
			interrupted = cmp.Or(record.Inherited[id], record.Inherited[former])
			return false
		})
		return interrupted, err
	}
	return step.InheritanceOf(spec, &state, a.scheduler.clock.StoreTime()), nil
}

// move deletes the former job before it creates the new one, so that no fire time runs under both IDs. The
// set's record holds the inheritance in between.
func (a *syncAttempt) move(ctx context.Context, id, former string, inherited *step.Inheritance) (err error) {
	for deleted := false; !deleted; {
		err = a.ifCurrent(ctx, func(record *records.Sync) bool {
			delete(record.Inherited, former)
			record.Inherited = lazymap.Set(record.Inherited, id, inherited)
			record.Renamed = lazymap.Set(record.Renamed, id, former)
			return true
		})
		if err == nil {
			inherited, deleted, err = a.deleteFormer(ctx, former, inherited)
		}
		if err != nil {
			return err
		}
	}

	s := a.scheduler
	o := a.putOptions()
	if err := s.createCalendars(ctx, &o); err != nil {
		return err
	}
	put := o.request(a.declaration.job(id))
	source := &put.Events[0].Source
	source.Inherited = inherited
	source.Progress = &inherited.Progress
	source.Paused = cmp.Or(inherited.Paused, source.Paused)
	if err := s.requests.Do(ctx, put); err != nil {
		return err
	}
	return a.ifCurrent(ctx, func(record *records.Sync) bool {
		delete(record.Inherited, id)
		return true
	})
}

var errInheritanceOutdated = errors.New("the job has fired, or was paused or resumed")

// deleteFormer deletes a job and returns its latest inheritance. It keeps the job if the saved inheritance
// would repeat a fire time or lose a pause after a crash.
func (a *syncAttempt) deleteFormer(ctx context.Context, former string, saved *step.Inheritance) (latest *step.Inheritance, deleted bool, err error) {
	latest = saved
	deletion := request.NewForJob("delete", former, func(spec *jobdef.Spec, state *step.State) (step.Event, error) {
		if spec.Source != "" && !jobsource.Matches(spec.Source, a.name) {
			return step.Event{}, ErrNotFound
		}
		latest = step.InheritanceOf(spec, state, a.scheduler.clock.StoreTime())
		if latest.Cursor != saved.Cursor || (latest.Paused == nil) != (saved.Paused == nil) {
			return step.Event{}, errInheritanceOutdated
		}
		return step.Event{Type: step.EventDelete}, nil
	})
	deletion.Makes = step.EventDelete
	switch err := a.scheduler.requests.Do(ctx, deletion); {
	case errors.Is(err, errInheritanceOutdated):
		return latest, false, nil
	case err != nil && !errors.Is(err, ErrNotFound):
		return nil, false, err
	}
	return latest, true, nil
}
