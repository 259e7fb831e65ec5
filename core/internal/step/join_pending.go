package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// pendingTimes lists the nominal times for which an upstream job may still deliver a success. A join
// needs them to distinguish a slow run from a failed one.
type pendingTimes []pendingRange

type pendingRange struct {
	from, through clock.Micros
	entry         clock.Micros // ID of the outbox entry if the run has ended, otherwise 0
	began         clock.Micros // start of the whole range if this is the rest of a backfill, otherwise 0
}

func pendingTimesOf(state *State) pendingTimes {
	var pending pendingTimes
	addRun := func(nominal, entry clock.Micros) {
		pending = append(pending, pendingRange{from: nominal, through: nominal, entry: entry})
	}
	for i := range state.Runs {
		addRun(cmp.Or(state.Runs[i].Nominal, state.Runs[i].Fire), 0)
	}
	for _, rollout := range state.Rollouts {
		addRun(cmp.Or(rollout.Nominal, rollout.Fire), 0)
	}
	if state.HasOutbox() {
		for _, item := range state.Chain.Outbox {
			addRun(cmp.Or(item.Nominal, item.Fire), item.ID)
		}
	}

	for _, backfill := range state.Backfills {
		pending = append(pending, pendingRange{from: backfill.Next, through: backfill.To - 1, began: backfill.From})
	}
	if state.Cursor != 0 {
		pending = append(pending, pendingRange{from: state.Cursor, through: clock.MaxInstant})
	}
	return pending
}

// after returns the times that are still pending once the given outbox entry has been delivered.
func (p pendingTimes) after(entry clock.Micros) pendingTimes {
	return slices.DeleteFunc(slices.Clone(p), func(r pendingRange) bool { return r.entry != 0 && r.entry <= entry })
}

// backfilledSince returns the start of the backfill in progress that includes nominal, or nominal
// if there is none.
func (p pendingTimes) backfilledSince(nominal clock.Micros) clock.Micros {
	since := nominal
	for _, r := range p {
		if r.began != 0 && nominal <= r.through {
			since = min(since, r.began)
		}
	}
	return since
}

// near reports whether a pending time is within the join's window of nominal.
func (p pendingTimes) near(join *jobdef.Spec, nominal clock.Micros) bool {
	window := joinWindow(join)
	return slices.ContainsFunc(p, func(r pendingRange) bool { return r.from <= nominal+window && r.through >= nominal-window })
}
