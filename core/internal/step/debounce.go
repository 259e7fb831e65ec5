package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Debounce holds the delays of a put that replaces a task. The zero value means an ordinary put.
type Debounce struct {
	Delay    clock.Micros // from the latest request to the start
	MaxDelay clock.Micros // from the earliest request that no attempt has served to the start
}

// debounce stores a task so that an attempt starts after this request, whatever the record holds
// (R42). It always changes the record, because only the write proves that the read was current.
func (s *stepper) debounce(event *Event) bool {
	if simswitch.BreakDebounce && s.claimedRuns() > 0 {
		return true
	}
	now := s.env.Now
	waits := s.exists() && s.state.awaitsFirstAttempt(s.spec)
	since := now
	if waits && s.spec.DebouncedSince != 0 {
		since = s.spec.DebouncedSince
	}

	job := *event.Job
	earliest := job.FireSchedule().Fixed()
	at := min(now+event.Debounce.Delay, since+event.Debounce.MaxDelay)
	switch {
	case waits && max(s.spec.OneOff(), earliest) <= now:
		s.effects.Fire = s.spec.OneOff() // a due task keeps its place, or a backlog would starve it
	case job.MissesDeadline(at):
		s.effects.Fire = s.taskFire(earliest)
	default:
		s.effects.Fire = s.taskFire(max(earliest, at-at%clock.Millisecond))
	}
	job.Schedule = jobtype.Schedule(schedule.At(s.effects.Fire.Time()))

	s.effects.Replaced = waits
	next := s.replacementOf(&job)
	next.DebouncedSince = since
	next.KeyFire = s.debouncedKeyFire(next)
	return s.define(next, event)
}

// awaitsFirstAttempt reports whether a task has a run that has never started.
func (state *State) awaitsFirstAttempt(spec *jobdef.Spec) bool {
	return state.AwaitsRun(spec) || slices.ContainsFunc(state.Runs, func(r Run) bool { return r.Fresh() })
}
