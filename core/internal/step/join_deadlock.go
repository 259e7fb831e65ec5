package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// Waiting for space in a full join can form two kinds of cycle. The join breaks both by adjusting its
// view of the backfills, whose stored ranges and order do not change (R45).

// withoutDeadlocks returns the join's view of the supplies, and the part of it for which rounds are held.
func (j Join) withoutDeadlocks(spec *jobdef.Spec, pending supplies) (adjusted, awaited supplies) {
	if !j.fullFor(spec, spec.Requires, pending) {
		return pending, pending
	}
	adjusted = j.withoutMutualWaits(spec, pending)
	return adjusted, j.withoutBlockedRanges(spec, adjusted)
}

// withoutBlockedRanges shortens each backfill that waits for space in the join to its next fire time.
// Holding rounds for the rest of the range would deadlock, because those rounds occupy the space.
func (j Join) withoutBlockedRanges(spec *jobdef.Spec, pending supplies) supplies {
	reached := map[string][]timeRange{}
	for job, p := range pending {
		reached[job] = p.reached()
	}
	return pending.withAdjustedBackfills(func(_ string, backfill *pendingBackfill) {
		if j.laggingJob(spec, backfill.Next, reached) != "" {
			backfill.To = backfill.Next + 1
		}
	})
}

// withoutMutualWaits handles a backfill that waits for another job's backfill with an earlier start.
// Each would wait for the other, so the times between the two starts count as passed, except for
// those that the waiting job has queued too.
func (j Join) withoutMutualWaits(spec *jobdef.Spec, pending supplies) supplies {
	return pending.withAdjustedBackfills(func(job string, backfill *pendingBackfill) {
		if !j.fullFor(spec, []string{job}, pending) {
			return
		}
		start := backfill.From
		for _, p := range pending {
			for _, other := range p.backfills {
				if other.From < start && start < other.To {
					backfill.From = min(backfill.From, other.From)
				}
			}
		}
		for _, own := range pending[job].backfills {
			if own.Next < start {
				backfill.From = max(backfill.From, min(own.To, start))
			}
		}
	})
}

// withAdjustedBackfills returns a copy of the supplies in which adjust has changed the backfills.
func (all supplies) withAdjustedBackfills(adjust func(job string, backfill *pendingBackfill)) supplies {
	adjusted := supplies{}
	for job, p := range all {
		copied := *p
		copied.backfills = slices.Clone(p.backfills)
		for i := range copied.backfills {
			adjust(job, &copied.backfills[i])
		}
		adjusted[job] = &copied
	}
	return adjusted
}
