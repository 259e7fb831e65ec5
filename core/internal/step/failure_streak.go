package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Streak describes the failures of a job's regular work that no success has made up for. Skips and
// cancellations neither extend nor end it.
type Streak struct {
	Count   uint64
	Since   clock.Micros // fire time of the first failure; 0 if unknown
	AtLeast bool         // the streak may be longer, and may have begun earlier
}

// A streakMark is a Streak together with the job's counters at the time it was stored, which show
// whether it is current. A job that has never failed has the zero mark, which is not stored.
type streakMark struct {
	Streak

	failures  uint64
	successes uint64
}

// failures returns the number of runs that failed, timed out or were lost.
func (c *Counts) failures() uint64 { return c.Failed + c.TimedOut + c.Lost }

// FailureStreak returns the job's current streak. For an every_pod job, it counts the triggers that
// failed on some pod.
func (state *State) FailureStreak(spec *jobdef.Spec) Streak {
	failures := state.Counts.failures()
	if failures == 0 || state.Mode == ModeDeleted {
		return Streak{}
	}
	if spec.EveryPod != "" {
		return state.Failure.streak()
	}
	mark := state.streak
	if mark.failures == failures && mark.successes == state.Counts.Succeeded {
		return mark.Streak
	}

	// The state was stored without a current mark.
	known, complete := state.streakInHistory()
	known.AtLeast = !complete && known.Count > 0
	return known
}

// streakInHistory returns the part of the streak that the recent outcomes show, and reports whether
// that is all of it.
func (state *State) streakInHistory() (streak Streak, complete bool) {
	for i := range slices.Backward(state.Recent) {
		o := &state.Recent[i]
		if o.Work != jobtype.RegularWork {
			continue
		}
		if o.Kind == jobtype.Succeeded {
			return streak, true
		}
		if o.Kind.IsFailure() {
			streak.Count++
			streak.Since = o.Fire
		}
	}
	return streak, streak.Count == state.Counts.failures()
}

// streak returns the failed triggers as a Streak. f may be nil.
func (f *PodFailure) streak() Streak {
	if f == nil {
		return Streak{}
	}
	return Streak{Count: uint64(f.Triggers), Since: f.Since}
}

// streakAfter returns the streak that the job has once ended is recorded.
func (s *stepper) streakAfter(streak Streak, ended *EndedRun) Streak {
	switch {
	case ended.Work != jobtype.RegularWork:
	case ended.Kind.IsFailure():
		streak.Count++
		streak.Since = cmp.Or(streak.Since, ended.Run.Fire)
	case ended.Kind != jobtype.Succeeded, streak.Count == 0:
	case s.spec.IsTask() || ended.Run.workTime() >= s.state.failedFor(streak):
		return Streak{}
	default:
		return s.state.failuresAfter(ended.Run.Fire, streak)
	}
	return streak
}

// failuresAfter returns the part of a streak that the success of an overlapping, earlier run leaves.
func (state *State) failuresAfter(fire clock.Micros, streak Streak) Streak {
	var later Streak
	for i := range slices.Backward(state.Recent) {
		o := &state.Recent[i]
		if o.Kind.IsFailure() && o.Work == jobtype.RegularWork && o.Fire > fire && later.Count < streak.Count {
			later.Count++
			later.Since = o.Fire
		}
	}
	return cmp.Or(later, Streak{Count: 1, Since: state.failedFor(streak)})
}

// markStreak stores the streak. The counters must already include its latest outcome.
func (s *stepper) markStreak(streak Streak) {
	failures := s.state.Counts.failures()
	if failures == 0 || s.spec.EveryPod != "" {
		s.state.streak = streakMark{}
		return
	}
	s.state.streak = streakMark{Streak: streak, failures: failures, successes: s.state.Counts.Succeeded}
}

// correctStreak updates the streak after a lost run in the history has turned out to have ended with
// kind. before is the streak from before the correction.
func (s *stepper) correctStreak(before Streak, kind jobtype.OutcomeKind) {
	visible, complete := s.state.streakInHistory()
	if !kind.IsFailure() && before.Count > 0 {
		before.Count--
	}
	if complete || !before.AtLeast && before.Count == visible.Count {
		before = visible
	}
	s.markStreak(before)
}
