package step

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/internal/timetext"
)

// A job with required upstream jobs stores their successes instead of queueing a run for each one.
// The write that accepts the last missing success also queues the run and clears the list (R45).

// An UpstreamSuccess is a success of a required job that no run has used yet. The JSON names are
// part of the stored format.
type UpstreamSuccess struct {
	Job      string       `json:"j"`
	Fire     clock.Micros `json:"f"`
	Nominal  clock.Micros `json:"n"` // the time that the run was for, to which the time window applies
	Received clock.Micros `json:"at"`
}

// A Join holds the latest unused success of each required job, ordered by nominal time. It is
// immutable.
type Join []UpstreamSuccess

// Missing returns the jobs that spec requires and that have no success in the join.
func (j Join) Missing(spec *jobdef.Spec) []string {
	return slices.DeleteFunc(slices.Clone(spec.Requires), j.has)
}

func (j Join) has(job string) bool {
	return slices.ContainsFunc(j, func(s UpstreamSuccess) bool { return s.Job == job })
}

func (j Join) complete(spec *jobdef.Spec) bool { return len(j) > 0 && len(j.Missing(spec)) == 0 }

// with returns the successes of j and success, ordered by nominal time.
func (j Join) with(success UpstreamSuccess) Join {
	all := append(slices.Clone(j), success)
	slices.SortStableFunc(all, func(a, b UpstreamSuccess) int { return cmp.Compare(a.Nominal, b.Nominal) })
	return all
}

// prune returns the latest success of each required job. It separates those that are too far before
// the newest success for the time window.
func (j Join) prune(spec *jobdef.Spec) (kept, expired Join) {
	window := clock.FromDuration(spec.RequiresWithin)
	for _, success := range slices.Backward(j) {
		switch {
		case !slices.Contains(spec.Requires, success.Job): // an edit has removed the job
		case window != 0 && len(kept) > 0 && kept[0].Nominal-success.Nominal > window:
			expired = append(expired, success)
		case !kept.has(success.Job):
			kept = append(kept, success)
		}
	}
	slices.Reverse(kept)
	return kept, expired
}

// acceptRequired handles a run of the required job with the given ID. It returns false if the run
// would complete the join while the job's queue is full, and so has to stay in the outbox.
func (s *stepper) acceptRequired(job string, delivery *Delivery, run *downstreamRun) bool {
	if run.kind != Succeeded {
		s.skipDownstream(run, SkippedMisfire, fmt.Sprintf("the job requires a success, but the outcome is %s", run.kind))
		return true
	}
	if run.partial {
		return true
	}

	nominal := min(run.nominalTime(), run.Origin.fire) // a backfill of the future must not make later successes too old
	all := s.state.Join.with(UpstreamSuccess{Job: job, Fire: run.Origin.fire, Nominal: nominal, Received: s.env.Now})
	kept, expired := all.prune(s.spec)
	if kept.complete(s.spec) {
		joined := *run
		joined.nominal = kept[len(kept)-1].Nominal
		if !s.queueDownstream(delivery, &joined) {
			return false
		}
		kept = nil
	}
	s.recordExpired(all, expired)
	s.state.Join = kept
	return true
}

// syncJoin adapts the stored successes to an edited definition. If the edit has removed the last
// missing job, the run is queued as soon as the queue has room.
func (s *stepper) syncJoin() {
	if len(s.state.Join) == 0 {
		return
	}
	kept, expired := s.state.Join.prune(s.spec)
	s.recordExpired(s.state.Join, expired)
	if kept.complete(s.spec) && s.queueDownstream(&Delivery{}, kept[len(kept)-1].run()) {
		kept = nil
	}
	if len(kept) != len(s.state.Join) {
		s.effects.Changed = true
	}
	s.state.Join = kept
}

// recordExpired records one skipped run for the successes that have left the time window. Its
// reason names the jobs that had no success close enough to the oldest of them.
func (s *stepper) recordExpired(all, expired Join) {
	if len(expired) == 0 {
		return
	}
	oldest := expired[len(expired)-1]
	window := clock.FromDuration(s.spec.RequiresWithin)
	near := slices.DeleteFunc(slices.Clone(all), func(other UpstreamSuccess) bool { return other.Nominal-oldest.Nominal > window })
	missing := cmp.Or(strings.Join(near.Missing(s.spec), ", "), "the other required jobs")
	reason := fmt.Sprintf("no success of %s within %s of this run", missing, timetext.Short(s.spec.RequiresWithin))
	s.skipDownstream(oldest.run(), SkippedMisfire, reason)
}

// run returns the downstream run that the success would have triggered without a join.
func (u *UpstreamSuccess) run() *downstreamRun {
	return &downstreamRun{nominal: u.Nominal, Origin: origin{job: u.Job, fire: u.Fire}}
}
