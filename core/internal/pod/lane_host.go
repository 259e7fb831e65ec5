package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A laneHost implements dispatch.Host. It calls the store in the background.
type laneHost struct{ pod *Pod }

func (h laneHost) Share(queue, handler string) *dispatch.Share {
	return h.pod.lanes.owners.shareOf(queue, handler)
}

func (h laneHost) Scan() { h.pod.shared.scan.hurry() }

func (h laneHost) NoteGap() { h.pod.shared.scan.noteGap() }

func (h laneHost) RoundTrip() time.Duration { return h.pod.plan.RoundTrip() }

func (h laneHost) Release(t *dispatch.Task) {
	if job := h.pod.jobOfTurn(t); job != nil {
		h.pod.detachTurn(job)
		h.pod.forget(job)
	}
}

func (h laneHost) Read(read *dispatch.Read) {
	pod, queries := h.pod, read.Queries()
	arriving := read.Ordered && pod.lanes.scope.receiving
	pod.readInBackground(func(ctx context.Context, r *dueReader) func(clock.Reading) {
		if arriving || read.Serial && !pod.awaitFiled(ctx, read.Queue) {
			return func(clock.Reading) { pod.lanes.HandlePage(read, nil, dispatch.ErrIncomplete) }
		}
		recs, err := r.firstPage(ctx, queries)
		if err != nil {
			r.reportError(err)
		}
		page := r.observe(recs)
		return func(clock.Reading) { pod.lanes.HandlePage(read, page, err) }
	})
}

// firstPage returns the first result of the queries that is not empty.
func (r *dueReader) firstPage(ctx context.Context, queries []storetype.DueQuery) ([]storetype.Record, error) {
	for _, query := range queries {
		if recs, err := r.due(ctx, query); err != nil || len(recs) > 0 {
			return recs, err
		}
	}
	return nil, nil
}

func (h laneHost) Fetch(fetch *dispatch.Fetch) {
	pod := h.pod
	pod.readInBackground(func(ctx context.Context, r *dueReader) func(clock.Reading) {
		var result []dispatch.Observation
		switch recs, err := r.get(ctx, fetch.Query); {
		case err != nil:
			r.reportError(err)
			return func(clock.Reading) { pod.lanes.HandleFetch(fetch, nil, err) }
		case fetch.Query.Spec:
			result = r.observeLoaded(ctx, recs)
		default:
			result = r.observe(recs)
		}
		for i := range result {
			result[i].Key = fetch.Query.Keys[i] // a missing record need not have its key
		}
		return func(clock.Reading) { pod.lanes.HandleFetch(fetch, result, nil) }
	})
}

// Send deletes a record that does not exist for each offer. That stores nothing, but notifies the
// other pods of the key.
func (h laneHost) Send(offers []dispatch.Offer) {
	pod := h.pod
	ops := make([]storetype.Op, 0, len(offers))
	for i := range offers {
		if key := offers[i].Encode(); len(key) <= storetype.MaxKey {
			ops = append(ops, storetype.Op{Old: storetype.Record{Key: key, Stripe: keyspace.StripeOf(key, pod.stripes)}, Delete: true, Announce: true})
			pod.client.SetTopic(&ops[len(ops)-1], offers[i].Topic)
		}
	}
	pod.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL/2)
		defer cancel()
		for batch := range slices.Chunk(ops, storetype.MaxBatch) {
			_, _ = pod.store.Apply(ctx, batch) // offers are repeated, and other calls report an unreachable store
		}
	})
}

// observe describes each of the records.
func (r *dueReader) observe(recs []storetype.Record) []dispatch.Observation {
	now := r.pod.clock.StoreTime()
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
			r.pod.reportUnreadable(rec.Key, err)
			o.Position = clock.FromTime(rec.Due)
			o.At = lane.TimeAt(o.Position, now)
			continue
		}
		o.LaneEntry = step.LaneEntryOf(rec, &state, now)
		o.InLane = !o.Stray
	}
	return all
}

// observeLoaded is like observe for records with their definitions. The Record of an observation is a
// *heldJob, which has no spec if the pod cannot decode the definition. The records that must leave
// their line go to the event loop.
func (r *dueReader) observeLoaded(ctx context.Context, recs []storetype.Record) []dispatch.Observation {
	now := r.pod.clock.StoreTime()
	all := make([]dispatch.Observation, len(recs))
	for i := range recs {
		one := recs[i : i+1]
		var decoded []*heldJob
		if step.InLane(&recs[i]) {
			decoded = r.decode(ctx, withSpec(one))
		}
		if len(decoded) == 0 {
			all[i] = r.observe(one)[0]
			all[i].Record = &heldJob{}
			continue
		}
		if all[i] = decoded[0].loadedObservation(now); !all[i].InLane {
			r.pod.inbox.read(decoded)
		}
	}
	return all
}

// observation describes the job's record. The record counts as in a lane only if that is the lane of
// its definition.
func (job *heldJob) observation(now clock.Micros) dispatch.Observation {
	o := dispatch.Observation{LaneEntry: step.LaneEntry{Key: job.rec.Key}, Version: job.rec.Version}
	if job.spec != nil && step.InLane(&job.rec) {
		o.LaneEntry = step.LaneEntryOf(&job.rec, &job.state, now)
		outdatedLabel := job.spec.Rev == job.state.SpecRev && o.Label != lane.LabelOf(job.spec)
		o.InLane = !o.Stray && !outdatedLabel
	}
	return o
}

// loadedObservation is like observation, but hands a job that the pod does not hold to the task dispatcher.
func (job *heldJob) loadedObservation(now clock.Micros) dispatch.Observation {
	const overhead = 1 << 10 // the rough size of a decoded record without its payload
	o := job.observation(now)
	o.Record = job
	o.Size = overhead + job.spec.Payload.Len()
	return o
}
