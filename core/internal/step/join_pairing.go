package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// One window can hold the backfilled successes of many rounds, so a backfilled success uses only one
// success of each other job (R45).

// minBackfillAge is more than the nominal time of a manual run can be before its fire time.
const minBackfillAge = 60 * clock.Second

// isBackfill reports whether a success was triggered long after its nominal time. An intermediate
// job is always triggered late, so its success counts only if the window had already ended.
func (d *Delivery) isBackfill(join *jobdef.Spec, success UpstreamSuccess) bool {
	age := success.Fire - success.Nominal
	return age > joinWindow(join) || (d.direct && join.RequiresWithin > 0 && age > minBackfillAge)
}

func (u UpstreamSuccess) pairsSingly(spec *jobdef.Spec) bool {
	return u.Backfill && spec.RequiresWithin > 0
}

func (j Join) backfilled() Join {
	return j.where(func(u UpstreamSuccess) bool { return u.Backfill })
}

// includes reports whether j has a success for the same job and nominal time as u.
func (j Join) includes(u UpstreamSuccess) bool { return j.between(u.Nominal, u.Nominal).has(u.Job) }

func (j Join) span() clock.Micros { return j.newest().Nominal - j[0].Nominal }

// roundFor returns the round that success completes, or nil. A backfilled success takes the round
// that the schedules would have completed first. If it has overtaken a pending run of its job, which
// may need that round, it takes the shortest one.
func (j Join) roundFor(spec *jobdef.Spec, success UpstreamSuccess, pending pendingTimes) Join {
	if !success.pairsSingly(spec) {
		return j.roundWith(spec, success)
	}
	overtook := slices.ContainsFunc(pending, func(r pendingRange) bool { return r.from < success.Nominal })
	var best Join
	for _, last := range j.between(success.Nominal, success.Nominal+joinWindow(spec)) {
		if best != nil && (!overtook || last.Nominal-success.Nominal >= best.span()) {
			break
		}
		window := j.between(last.Nominal-joinWindow(spec), last.Nominal)
		if len(window.Missing(spec)) > 0 {
			continue
		}
		if round := window.closestTo(success); best == nil || round.span() < best.span() {
			best = round
		}
	}
	return best
}

// closestTo returns the success of each job that is closest in time to the given one.
func (j Join) closestTo(success UpstreamSuccess) Join {
	distance := func(u UpstreamSuccess) clock.Micros { return max(u.Nominal-success.Nominal, success.Nominal-u.Nominal) }
	closest := map[string]UpstreamSuccess{}
	for _, u := range j {
		if other, found := closest[u.Job]; !found || distance(u) < distance(other) {
			closest[u.Job] = u
		}
	}
	return j.where(func(u UpstreamSuccess) bool { return u == closest[u.Job] })
}
