package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
	"github.com/belfry-io/belfry/internal/base/requestkey"
)

// LabelRunOf is the label on a one-off job created by [Scheduler.RunWith]. Its value is the ID of
// the original job.
const LabelRunOf = jobdef.LabelRunOf // "run-of"

// RunWith runs the job once with the given payload and returns the run's trigger. The run starts
// immediately, even if the job is paused or already running. The run uses the job's handler, queue,
// timeout, group, retention, retry policy and recovery policy, and the defaults of its parameters.
//
// RunWith stores the run as a task (see [Job.IsTask]) with the label [LabelRunOf]. The task's ID
// has the form "<original ID>:run:<unique suffix>". The 50 newest of these runs also appear in the
// original job's status (see [Scheduler.Job]). To run a handler without an original job, use
// [Scheduler.Enqueue].
//
// RunWith returns [ErrNotFound] if the job does not exist, and [ErrInvalid] if the payload is
// invalid.
func (s *Scheduler) RunWith(ctx context.Context, id string, payload Payload) (Trigger, error) {
	if err := jobdef.ContentOf(&payload).Check(); err != nil {
		return Trigger{}, fmt.Errorf("run job %q: %w", id, err)
	}
	if !authz.Of(ctx).AdmitsID(admintype.RoleEditor, id) { // template would reveal whether the job exists
		return Trigger{}, fmt.Errorf("run job %q: %w", id, authz.Forbidden(ctx, admintype.RoleEditor, "this job"))
	}
	original, err := s.template(ctx, id)
	if err != nil {
		return Trigger{}, fmt.Errorf("run job %q: %w", id, err)
	}
	key := requestkey.Of(ctx)
	once := oneOffWithPayload(&original.Job, payload, cmp.Or(key, keyspace.NewTaskID(s.clock.StoreTime())))
	if err := once.CheckSecrets(); err != nil {
		return Trigger{}, fmt.Errorf("run job %q: %w", id, err)
	}
	req := request.New("run", once.ID, step.Event{Type: step.EventPut, Job: once, Create: true, Once: true, UniqueID: key == ""})
	switch err := s.requests.Do(ctx, req); {
	case errors.Is(err, ErrExists):
		return Trigger{Job: req.Id, Fire: req.State.Manual.Time()}, nil
	case err != nil:
		return Trigger{}, err
	}
	return Trigger{Job: req.Id, Fire: req.Fire.Time()}, nil
}

// template reads the current definition of a job for RunWith.
func (s *Scheduler) template(ctx context.Context, id string) (*jobdef.Spec, error) {
	rec, err := s.client.Get(ctx, keyspace.JobPrefix+id)
	if err != nil {
		return nil, err
	}
	if state, err := step.DecodeState(rec.State); err == nil && state.Mode != step.ModeDeleted {
		if spec := s.templates.Get(id, state.SpecRev); spec != nil {
			return spec, nil
		}
	}
	state, spec := step.DecodeRecord(&rec)
	switch {
	case spec == nil:
		return nil, s.requests.MissingJob(ctx, &rec)
	case state.Mode == step.ModeDeleted:
		return nil, ErrNotFound
	case spec.Problem != nil:
		return nil, spec.Problem
	default:
		s.templates.Put(id, spec)
		return spec, nil
	}
}

// oneOffWithPayload returns the definition of the one-off job that RunWith creates. Its schedule is
// set when it is put.
func oneOffWithPayload(original *jobdef.Job, payload Payload, suffix string) *jobdef.Job {
	origin := original.ID
	if o := original.Labels[LabelRunOf]; o != "" && strings.HasPrefix(original.ID, o+jobdef.RunOfInfix) {
		origin = o // the source job was itself created by RunWith
	}
	j := original.Inherited()
	j.ID = origin + jobdef.RunOfInfix + keyspace.TaskMark + suffix
	j.Handler = original.HandlerName()
	j.Payload = payload
	j.Labels = lazymap.Set(maps.Clone(j.Labels), LabelRunOf, origin)
	return j
}

// Limits on the RunWith runs in a job's status.
const (
	runsWithRead = 50 // the newest runs, which are read
	maxRunsWith  = 20 // the finished runs among them, which are included
)

// addRunsWith adds the newest runs created by RunWith to the status of the original job.
func (s *Scheduler) addRunsWith(ctx context.Context, status *JobStatus) error {
	keys, err := s.runsWith(ctx, status.ID)
	if err != nil || len(keys) == 0 {
		return err
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return err
	}
	for i := range recs {
		state, spec := step.DecodeRecord(&recs[i])
		if spec == nil || spec.Problem != nil {
			continue // an unreadable job reports its problem in its own listing entry
		}
		if state.Mode == step.ModeDeleted || spec.Labels[LabelRunOf] != status.ID {
			continue
		}
		once := statusOf(recs[i].Version, spec, &state, s.clock.Now().Store)
		if err := s.addDetails(ctx, &once, &state, spec); err != nil {
			return err
		}
		once.markCustom()
		status.Pending = append(status.Pending, once.Pending...)
		status.Recent = append(status.Recent, once.Recent...)
		for _, a := range once.Acts {
			switch { // link the audit entry to the run that it started
			case !a.Fire.IsZero(): // already linked
			case len(once.Pending) > 0:
				a.Fire = once.Pending[0].Fire
			case len(once.Recent) > 0:
				a.Fire = once.Recent[0].Fire
			}
			status.Acts = append(status.Acts, a)
		}
	}

	slices.SortStableFunc(status.Recent, func(a, b Outcome) int { return b.Ended.Compare(a.Ended) })
	slices.SortStableFunc(status.Acts, func(a, b jobtype.Act) int { return b.Time.Compare(a.Time) })
	status.Acts = status.Acts[:min(len(status.Acts), step.MaxAuditEntries)]
	return nil
}

// markCustom marks the runs of a task that RunWith has created, which are not the original job's regular work.
func (s *JobStatus) markCustom() {
	for i := range s.Pending {
		s.Pending[i].Work = jobtype.CustomWork
	}
	for i := range s.Recent {
		s.Recent[i].Work = jobtype.CustomWork
	}
}

// runsWith returns the keys of the newest jobs that RunWith may have created for a job. It includes
// the jobs with active runs and the most recently finished jobs.
func (s *Scheduler) runsWith(ctx context.Context, id string) ([]string, error) {
	prefix := keyspace.JobPrefix + id + jobdef.RunOfInfix
	recs, err := storeio.ListFirst(ctx, s.store, ListQuery{Prefix: prefix}, runsWithRead)
	hasTaskID := func(r Record) bool { return strings.HasPrefix(r.Key, prefix+keyspace.TaskMark) }
	if err == nil && len(recs) == runsWithRead && !hasTaskID(recs[0]) {
		var newest []Record // stored IDs without keyspace.TaskMark sort first, and may have filled the page
		newest, err = storeio.ListFirst(ctx, s.store, ListQuery{Prefix: prefix + keyspace.TaskMark}, runsWithRead)
		recs = append(slices.DeleteFunc(recs, hasTaskID), newest...)
	}
	if err != nil {
		return nil, err
	}

	type finished struct {
		key string
		at  clock.Micros
	}
	var keys []string
	var over []finished
	for i := range recs {
		state, err := step.DecodeState(recs[i].State)
		switch {
		case err != nil || state.Mode == step.ModeDeleted: // left out of the status
		case len(state.Runs) > 0:
			keys = append(keys, recs[i].Key)
		case len(state.Recent) > 0:
			over = append(over, finished{recs[i].Key, state.Recent[len(state.Recent)-1].End})
		}
	}
	slices.SortFunc(over, func(a, b finished) int { return cmp.Compare(b.at, a.at) })
	for _, f := range over[:min(len(over), maxRunsWith)] {
		keys = append(keys, f.key)
	}
	return keys, nil
}
