package step

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// triggerOnce runs the job on all of its pods. The run on the last pod ends with kind.
func (f *fleetRecord) triggerOnce(kind jobtype.OutcomeKind) (ended time.Time) {
	f.t.Helper()
	pods := f.env.Pods(nil)
	for f.step(Event{Type: EventRunNow}); len(f.st.Runs) > 0; {
		ended = f.env.Now.Time()
		f.finishAll(func(r *Run) jobtype.OutcomeKind {
			if r.Owner() == pods[len(pods)-1] {
				return kind
			}
			return jobtype.Succeeded
		})
	}
	return ended
}

func (f *fleetRecord) wantLastSuccess(want time.Time) {
	f.t.Helper()
	if got := f.st.LastSuccess().Time(); got.UnixMilli() != want.UnixMilli() { // the history stores milliseconds
		f.t.Fatalf("keep %d: the last success is %v, want %v", f.spec.Keep, got, want)
	}
}

func TestLastSuccessOutlivesTheHistory(t *testing.T) {
	for pods, selector := range map[int]string{1: "", 3: jobdef.AllPods} {
		for _, keep := range []int{-1, 1, 2, 8} {
			f := newFleetRecord(t, jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Manual()), EveryPod: selector, Keep: keep}, pods)
			for range 2 {
				success := f.triggerOnce(jobtype.Succeeded)
				if keep > 0 && f.st.extended() {
					t.Errorf("keep %d: a healthy job has the extension %s", keep, encodeExtension(&f.st))
				}
				for range 10 {
					f.triggerOnce(jobtype.Failed)
					f.wantLastSuccess(success)
				}
			}
		}
	}
}

func TestLastSuccessSurvivesAnEditButNotDeletion(t *testing.T) {
	f := newFleetRecord(t, jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Manual())}, 1)
	success := f.triggerOnce(jobtype.Succeeded)
	f.triggerOnce(jobtype.Failed)
	shorter := Event{Type: EventPut, Job: &jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Manual()), Keep: 1}}
	f.step(shorter)
	f.wantLastSuccess(success)
	f.step(Event{Type: EventDelete})
	f.step(shorter)
	f.wantLastSuccess(time.Time{})
}
