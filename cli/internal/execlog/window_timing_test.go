package execlog

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestWindowListsJobsWithoutFixedFireTimes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := NewWindow(time.Now(), time.Minute)
		run, err := w.Put(t.Context(), memoryScheduler(t), []core.Job{
			{ID: "union", Schedule: core.Union(core.Every(time.Hour), core.Every(20*time.Second))},
			{ID: "poll", Schedule: core.AfterCompletion(time.Hour)},
			{ID: "join", Schedule: core.Manual(), Requires: []string{"union", "poll"}},
		}, 1)
		if err != nil || len(run.Jobs) != 3 {
			t.Fatalf("got %+v, %v", run, err)
		}
		for _, job := range run.Jobs {
			if !job.From.Equal(w.From) || !job.To.Equal(w.To) {
				t.Errorf("%+v does not cover the window %v", job, w)
			}
		}
	})
}
