package taskindex

import (
	"cmp"
	"context"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// NextWork returns a time before which no entry of keyspace.WaitingQueue needs a pod, unless the store
// changes. If that time is before soon, it returns the present. Otherwise it reads every waiting task, so
// it is only for tests that skip idle time.
func (x *Index) NextWork(ctx context.Context, soon clock.Micros) (clock.Micros, error) {
	maintenance, _, err := records.ReadMaintenance(ctx, x.client)
	if err != nil {
		return 0, err
	}
	next, err := x.nextExpiry(ctx)
	if err != nil {
		return 0, err
	}
	next = min(next, maintenance.NextEnd(x.now))

	opensAt := map[lane.ID]clock.Micros{}
	throttled := map[string]bool{}
	query := linesFrom(lane.FirstPlainLine)
	query.Limit = nextWorkPage
	for page, err := range x.client.IndexPages(ctx, query) {
		if err != nil {
			return 0, err
		}
		for i := range page {
			state, _ := step.DecodeState(page[i].State) // an unreadable record counts as ready
			entry := step.LaneEntryOf(&page[i], &state, x.now)
			id := entry.Lane()
			if _, known := opensAt[id]; !known {
				opensAt[id], err = x.laneOpensAt(ctx, &entry, &maintenance, throttled)
			}
			next = min(next, max(entry.Ready, opensAt[id]), cmp.Or(entry.Deadline, clock.Never))
			if err != nil || next < soon || entry.Running || entry.Stray {
				return x.now, err
			}
		}
	}
	return next, nil
}

const nextWorkPage = 32 // the first entry usually decides

// nextExpiry returns when the first finished task must be removed.
func (x *Index) nextExpiry(ctx context.Context) (clock.Micros, error) {
	next := clock.Never
	for _, line := range []lane.Line{lane.ExpiryLine, lane.MarkerLine} {
		recs, err := x.read(ctx, between(keyspace.WaitingQueue, line.Start(), (line+1).Start()), 1)
		if err != nil {
			return 0, err
		}
		if len(recs) > 0 {
			next = min(next, (clock.FromTime(recs[0].Due)-line.Start())*clock.Second)
		}
	}
	return next, nil
}

// laneOpensAt returns until when a hold, a rate or an ordered task blocks the lane that begins with entry.
// throttled collects the queues in which a lane waits only for the rate.
func (x *Index) laneOpensAt(ctx context.Context, entry *step.LaneEntry, maintenance *records.Maintenance, throttled map[string]bool) (clock.Micros, error) {
	override := maintenance.Overrides.OfGroup(entry.Group, x.now)
	if override.Hold || maintenance.OnHold(entry.Queue, x.now) {
		return clock.Never, nil
	}
	first := entry.Key
	if entry.Ordered {
		front, err := x.InFrontOf(ctx, entry.Key)
		if err != nil {
			return 0, err
		}
		first = cmp.Or(front, first)
	}
	keys := []string{first, keyspace.GroupPrefix + entry.Group, keyspace.GroupPrefix + keyspace.QueueRateGroup(entry.Queue)}
	recs, err := x.client.FailFast().Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return 0, err
	}
	state, spec := step.DecodeRecord(&recs[0])
	if spec == nil {
		return 0, nil
	}

	group, _ := semaphore.Decode(&recs[1]) // an unreadable record blocks nothing
	limits := override.Apply(semaphore.OwnLimitsOf(&spec.Job))
	at := group.OpensAt(limits, entry.At, x.now)
	if spec.Ordered {
		at = max(at, state.ReadyAt())
	}
	// Only running pods know whose turn it is, so they must not stop while several lanes share a rate.
	if rate := maintenance.Overrides.OfQueue(entry.Queue, x.now); !rate.Rate.IsZero() && !entry.Job && at <= x.now && !throttled[entry.Queue] {
		throttled[entry.Queue] = true
		queue, _ := semaphore.Decode(&recs[2])
		at = queue.NextPermitAt(rate, x.now)
	}
	return at, nil
}
