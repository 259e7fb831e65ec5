package step

import (
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

func newStreakRecord(t *testing.T, keep int) *fleetRecord {
	t.Helper()
	return newFleetRecord(t, jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Manual()), Keep: keep}, 1)
}

// endRuns ends n runs with kind, and returns the fire time of the first.
func (f *fleetRecord) endRuns(n int, kind jobtype.OutcomeKind) clock.Micros {
	f.t.Helper()
	var first clock.Micros
	for i := range n {
		fire := f.step(Event{Type: EventRunNow}).Fire
		if i == 0 {
			first = fire
		}
		f.finishAll(func(*Run) jobtype.OutcomeKind { return kind })
	}
	return first
}

func (f *fleetRecord) wantStreak(want Streak) {
	f.t.Helper()
	got := f.st.FailureStreak(f.spec)
	if got != want {
		f.t.Fatalf("keep %d: the streak is %+v, want %+v", f.spec.Keep, got, want)
	}
}

func TestStreakOutlivesTheHistory(t *testing.T) {
	for _, keep := range []int{-1, 1, 4, 5, 13, 14, 15, 20} {
		f := newStreakRecord(t, keep)
		for range 2 {
			first := f.endRuns(7, jobtype.Failed)
			f.endRuns(6, jobtype.Cancelled)
			f.wantStreak(Streak{Count: 7, Since: first})
			f.endRuns(7, jobtype.TimedOut)
			f.wantStreak(Streak{Count: 14, Since: first})
			f.endRuns(1, jobtype.Succeeded)
			f.wantStreak(Streak{})
			f.endRuns(6, jobtype.Cancelled)
			f.wantStreak(Streak{})
		}
	}
}

func TestJobThatNeverFailedStoresNoStreak(t *testing.T) {
	f := newStreakRecord(t, 5)
	f.endRuns(10, jobtype.Succeeded)
	if f.st.streak != (streakMark{}) {
		t.Errorf("the state is %s", EncodeState(&f.st))
	}
}

func TestStreakSurvivesAnEditButNotDeletion(t *testing.T) {
	f := newStreakRecord(t, 20)
	first := f.endRuns(14, jobtype.Failed)
	shorter := Event{Type: EventPut, Job: &jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Manual()), Keep: -1}}
	f.step(shorter)
	f.wantStreak(Streak{Count: 14, Since: first})
	f.step(Event{Type: EventDelete})
	f.wantStreak(Streak{})
	f.step(shorter)
	first = f.endRuns(15, jobtype.Failed)
	f.wantStreak(Streak{Count: 15, Since: first})
}

func TestStreakOfAStateWithoutAMark(t *testing.T) {
	f := newStreakRecord(t, 5)
	f.endRuns(1, jobtype.Succeeded)
	first := f.endRuns(4, jobtype.Failed)
	f.st.streak = streakMark{}
	f.wantStreak(Streak{Count: 4, Since: first})

	f.endRuns(1, jobtype.Failed)
	visible := f.endRuns(5, jobtype.Failed)
	f.st.streak = streakMark{}
	f.wantStreak(Streak{Count: 5, Since: visible, AtLeast: true})
	f.endRuns(3, jobtype.Failed)
	f.wantStreak(Streak{Count: 8, Since: visible, AtLeast: true})
}

func TestStreakAfterALostRunIsCorrected(t *testing.T) {
	for _, kind := range []jobtype.OutcomeKind{jobtype.Succeeded, jobtype.Failed, jobtype.Cancelled} {
		f := newStreakRecord(t, 5)
		first := f.endRuns(10, jobtype.Failed)
		f.step(Event{Type: EventRunNow})
		lost := f.st.Runs[0]
		f.finishAll(func(*Run) jobtype.OutcomeKind { return jobtype.Lost })
		next := f.endRuns(2, jobtype.Failed)
		f.step(Event{Type: EventFinished, Run: &lost, Claim: lost.Claim, Kind: kind, At: f.env.Now})
		f.endRuns(6, jobtype.Failed)
		f.wantStreak(map[jobtype.OutcomeKind]Streak{
			jobtype.Succeeded: {Count: 8, Since: next},
			jobtype.Failed:    {Count: 19, Since: first},
			jobtype.Cancelled: {Count: 18, Since: first},
		}[kind])
	}
}
