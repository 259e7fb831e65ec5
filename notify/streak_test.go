package notify

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestNoticeCountsFailuresBeyondTheHistory(t *testing.T) {
	t.Parallel()
	simulate(t, `[{url: $WEB/hook}]`, func(f *fakes, r *rig) {
		first := time.Now().Add(2 * time.Second).UTC()
		r.must(r.s.Put(t.Context(), core.Job{ID: "tick", Handler: "bad", Schedule: core.Every(time.Second).From(first), MaxRuns: 14, NotBefore: first}))
		<-time.After(20 * time.Second)
		r.run("")
		f.wantText("/hook", "tick failed 14 times in a row", 1)
		f.wantText("/hook", `"since":"`+first.Format(time.RFC3339)+`","times":14`, 1)
	})
}

func TestNoticeMarksALowerBound(t *testing.T) {
	t.Parallel()
	x := newScene(t, nil)
	x.ran(core.Failed)
	x.job.FailureStreak = &jobtype.FailureStreak{Times: 2, AtLeast: true}
	notices := new(state).evaluate(snapshotOf(&admin.Survey{Now: x.now, Pods: x.pods, Jobs: []core.JobStatus{x.job}}))
	if len(notices) != 1 || notices[0].line() != "backup failed at least 2 times in a row: the run failed" {
		t.Errorf("got %+v", notices)
	}
}
