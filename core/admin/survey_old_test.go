package admin_test

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestSurveyReportsOldTasks(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	snooze := func(context.Context, core.Run) error { return core.Snooze(100 * day) }
	clustertest.WithPods(t, 1, snooze, func(t *testing.T, c *clustertest.Cluster) {
		began := time.Now()
		c.Enqueue(core.Task{ID: "alone", Group: "a", Ordered: true})
		c.Enqueue(core.Task{ID: "unordered"})
		ids := c.EnqueueSeries(2, core.Task{Group: "b", Ordered: true})
		time.Sleep(5 * time.Second)
		c.StopAll()

		time.Sleep(39 * day)
		c.Enqueue(core.Task{ID: "past", At: began.Add(-2 * day)})
		if old := c.Survey().OldTasks; len(old) > 0 {
			t.Errorf("after 39 days: %+v", old)
		}
		time.Sleep(2 * day)
		if old := c.Survey().OldTasks; len(old) != 1 || old[0].Count != len(ids) {
			t.Errorf("after 41 days: %+v", old)
		}
		time.Sleep(10 * day)
		if old := c.Survey().OldTasks; len(old) != 1 || old[0].Since.Sub(began).Abs() > time.Minute {
			t.Errorf("after the positions have wrapped: %+v", old)
		}
	})
}
