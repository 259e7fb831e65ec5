package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/format"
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

// renames returns the former ID of each declared job that has one. After a rollback, the reverse of the
// previous declaration's renames takes precedence.
func (a *syncAttempt) renames() map[string]string {
	all := map[string]string{}
	maps.Copy(all, a.declaration.opts.Renamed)
	for id, former := range a.record.Renamed {
		if a.declaration.job(former) != nil && a.declaration.job(id) == nil {
			all[former] = id
		}
	}
	return all
}

// rename moves jobs to their new IDs. It returns the former ID of each job that still has to move, because
// the job is running or mayDelete is false.
func (a *syncAttempt) rename(ctx context.Context, mayDelete bool) (postponed map[string]string, err error) { //nolint:revive // the reads are the same
	renames := a.renames()
	for _, id := range slices.Sorted(maps.Keys(renames)) {
		former := renames[id]
		inherited, err := a.inheritanceOf(ctx, id, former)
		if err == nil && inherited != nil && mayDelete {
			err = a.move(ctx, id, former, inherited)
		}
		switch {
		case errors.Is(err, errStillRunning), inherited != nil && !mayDelete:
			postponed = lazymap.Set(postponed, id, former)
		case err != nil:
			return nil, fmt.Errorf("rename job %q to %q: %w", former, id, err)
		}
	}
	return postponed, nil
}

var (
	errStillRunning        = fmt.Errorf("%w: a job cannot be renamed while it runs; call Sync again later", ErrConflict)
	errInheritanceOutdated = errors.New("the job has changed")
)

// An awaitedRename lists the running jobs that an attempt of the given generation could not rename.
type awaitedRename struct {
	generation uint64
	formerIDs  []string
}

// stillAwaitsRuns reports whether another attempt would be useless, because the same jobs are still running.
func (a *syncAttempt) stillAwaitsRuns(ctx context.Context, record *records.Sync) (bool, error) {
	awaited := a.awaited.Load()
	if awaited == nil || awaited.generation != record.Generation || a.requested {
		return false, nil
	}
	keys := format.ConvertAll(awaited.formerIDs, func(id string) string { return keyspace.JobPrefix + id })
	recs, err := a.scheduler.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	canMove := func(rec Record) bool {
		in := a.inheritanceIn(&rec)
		return in == nil || !in.Running
	}
	return !slices.ContainsFunc(recs, canMove), err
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
	if in := a.inheritanceIn(&recs[1]); in != nil {
		return in, nil
	}

	var interrupted *step.Inheritance // from a move in either direction, which may have begun after the attempt
	err = a.ifCurrent(ctx, func(record *records.Sync) bool {
		interrupted = cmp.Or(record.Inherited[id], record.Inherited[former])
		return false
	})
	return interrupted, err
}

// inheritanceIn returns the inheritance in a job's record, or nil if the set has no such job.
func (a *syncAttempt) inheritanceIn(rec *Record) *step.Inheritance {
	state, spec := step.DecodeRecord(rec)
	if !a.mayRename(spec, &state) {
		return nil
	}
	return step.InheritanceOf(rec.Version, spec, &state, a.scheduler.clock.StoreTime())
}

func (a *syncAttempt) mayRename(spec *jobdef.Spec, state *step.State) bool {
	return spec != nil && state.Mode != step.ModeDeleted && (spec.Source == "" || jobsource.Matches(spec.Source, a.name))
}

// move deletes the former job before it creates the new one, so that no fire time runs under both IDs. The
// set's record holds the inheritance in between.
func (a *syncAttempt) move(ctx context.Context, id, former string, inherited *step.Inheritance) error {
	inherited, err := a.deleteFormer(ctx, id, former, inherited)
	if err != nil {
		return err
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

// deleteFormer deletes a job in exactly the state that the set's record has saved, and returns that state.
func (a *syncAttempt) deleteFormer(ctx context.Context, id, former string, in *step.Inheritance) (*step.Inheritance, error) {
	for !in.Running {
		if _, err := a.saveInheritance(ctx, id, former, in); err != nil {
			return nil, err
		}
		var deletion *request.Request
		deletion = request.NewForJob("delete", former, func(spec *jobdef.Spec, state *step.State) (step.Event, error) {
			switch {
			case !a.mayRename(spec, state):
				return step.Event{}, ErrNotFound
			case deletion.Version() != in.Version:
				in = step.InheritanceOf(deletion.Version(), spec, state, a.scheduler.clock.StoreTime())
				return step.Event{}, errInheritanceOutdated
			}
			return step.Event{Type: step.EventDelete}, nil
		})
		deletion.Makes = step.EventDelete
		switch err := a.scheduler.requests.Do(ctx, deletion); {
		case errors.Is(err, ErrNotFound): // another pod may have deleted the job in a later state
			return a.saveInheritance(ctx, id, former, in)
		case !errors.Is(err, errInheritanceOutdated):
			return in, err
		}
	}
	return nil, errStillRunning
}

// saveInheritance stores an inheritance in the set's record, unless that has a later one. It returns the
// stored inheritance.
func (a *syncAttempt) saveInheritance(ctx context.Context, id, former string, in *step.Inheritance) (saved *step.Inheritance, err error) {
	err = a.ifCurrent(ctx, func(record *records.Sync) bool {
		if saved = record.Inherited[id]; saved == nil || saved.Version < in.Version {
			saved = in
		}
		delete(record.Inherited, former)
		record.Inherited = lazymap.Set(record.Inherited, id, saved)
		record.Renamed = lazymap.Set(record.Renamed, id, former)
		return true
	})
	return saved, err
}
