package finder

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// ReadLane returns the next page of a read by the task dispatcher.
func (f *Finder) ReadLane(ctx context.Context, read *dispatch.Read, queries []storetype.DueQuery) ([]dispatch.Observation, error) {
	if read.Serial && !f.awaitFiled(ctx, read.Queue) {
		return nil, dispatch.ErrIncomplete
	}
	for _, query := range queries {
		if recs, err := f.next(ctx, &scan{DueQuery: query}); err != nil || len(recs) > 0 {
			return f.observe(recs), err
		}
	}
	return nil, nil
}

// FetchTasks returns one observation for each key of a query. If that includes the definitions, the Record
// of an observation is a *Job, which has no Spec if the pod cannot decode it.
func (f *Finder) FetchTasks(ctx context.Context, query storetype.GetQuery) ([]dispatch.Observation, error) {
	query.Causal = true // the pod has already heard of the tasks, and its claim checks their versions
	recs, err := f.get(ctx, query)
	if err != nil {
		return nil, err
	}
	for i := range recs {
		recs[i].Key = query.Keys[i] // a missing record need not have its key
	}
	if !query.Spec {
		return f.observe(recs), nil
	}

	r, now := reader{Finder: f}, f.clock.StoreTime()
	all := make([]dispatch.Observation, len(recs))
	for i := range recs {
		var decoded []*Job
		if step.InLane(&recs[i]) && len(recs[i].Spec) > 0 {
			decoded = r.decode(ctx, recs[i:i+1])
		}
		if len(decoded) == 0 {
			all[i] = f.observe(recs[i : i+1])[0]
			all[i].Record = &Job{}
			continue
		}
		all[i] = decoded[0].Loaded(now)
		if !all[i].InLane {
			f.OnJobs(decoded) // it must leave its line
		}
	}
	return all, nil
}

// observe describes each of the records.
func (f *Finder) observe(recs []storetype.Record) []dispatch.Observation {
	now := f.clock.StoreTime()
	all := make([]dispatch.Observation, len(recs))
	for i := range recs {
		rec, o := &recs[i], &all[i]
		o.Key = rec.Key
		o.Version = rec.Version
		if !step.InLane(rec) {
			continue
		}
		state, err := step.DecodeState(rec.State)
		if err != nil {
			f.ReportUnreadable(rec.Key, err)
			o.Position = clock.FromTime(rec.Due)
			o.At = lane.TimeAt(o.Position, now)
			continue
		}
		o.LaneEntry = step.LaneEntryOf(rec, &state, now)
		o.InLane = !o.Stray
	}
	return all
}

// Observation describes the job's record. The record counts as in a lane only if that is the lane of
// its definition.
func (j *Job) Observation(now clock.Micros) dispatch.Observation {
	o := dispatch.Observation{Key: j.Rec.Key, Version: j.Rec.Version}
	if j.Spec != nil && step.InLane(&j.Rec) {
		o.LaneEntry = step.LaneEntryOf(&j.Rec, &j.State, now)
		outdatedLabel := j.Spec.Rev == j.State.SpecRev && o.Label != lane.LabelOf(j.Spec)
		o.InLane = !o.Stray && !outdatedLabel
	}
	return o
}

// Loaded is like Observation, but hands a job that the pod does not hold to the task dispatcher.
func (j *Job) Loaded(now clock.Micros) dispatch.Observation {
	const overhead = 1 << 10 // the rough size of a decoded record without its payload
	o := j.Observation(now)
	o.Record = j
	o.Size = overhead + j.Spec.Payload.Len()
	return o
}
