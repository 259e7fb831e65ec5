package health

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
)

// TestObstaclesKeepTheirOrder starts with a task that meets every obstacle, and removes the first
// obstacle in each step.
func TestObstaclesKeepTheirOrder(t *testing.T) {
	now := time.Date(2020, 1, 1, 3, 0, 0, 0, time.UTC)
	rate := core.Rate{Starts: 1, Per: time.Hour}
	task := &core.JobStatus{
		ID: "work~1", Handler: "work", Group: "g", GroupLimit: 2, GroupRate: rate,
		AwaitsMigration: true,
		Downstream:      &jobtype.DownstreamBacklog{Blocking: true},
		Pending: []core.RunStatus{
			{State: core.RunStarted},
			{State: core.RunQueued, Suspect: true},
		},
	}
	pod := core.Pod{
		Beat: now, Queues: []string{core.DefaultQueue}, Handlers: []string{"work"}, Slots: 1, Running: 1,
		SuspectsWait: []string{core.DefaultQueue},
	}
	x := &Judge{Now: now, Overrides: []core.Override{{Group: "g", Hold: true}, {Queue: core.DefaultQueue, Rate: rate}}}
	w := &Waiting{Job: task, Run: &task.Pending[1], BehindTask: true, Group: core.GroupStatus{Starts: 1, Places: []admintype.GroupPlace{{Job: "work~0"}}}}
	w.Run.Queue = core.DefaultQueue

	for _, step := range []struct {
		first  ObstacleKind
		remove func()
	}{
		{ObstacleUnserved, func() { x.Pods = []core.Pod{pod} }},
		{ObstacleMigration, func() { task.AwaitsMigration = false }},
		{ObstacleHold, func() { x.Overrides = x.Overrides[1:] }},
		{ObstacleBackpressure, func() { task.Downstream = nil }},
		{ObstacleBlockingRun, func() { task.Overlap = core.OverlapAllow }},
		{ObstacleTaskInFront, func() { w.BehindTask = false }},
		{ObstacleSuspect, func() { w.Run.Suspect = false }},
		{ObstacleGroupRate, func() { w.Group.Starts = 0 }},
		{ObstacleQueueRate, func() { x.Overrides = nil }},
		{ObstacleGroupSlot, func() { w.Group.Places = nil }},
		{ObstacleNoWorker, func() { x.Pods[0].Running = 0 }},
	} {
		if got := x.Obstacles(w); len(got) == 0 || got[0].Kind != step.first {
			t.Fatalf("the first obstacle should have the kind %d: %#v", step.first, got)
		}
		step.remove()
	}
	if got := x.Obstacles(w); len(got) > 0 {
		t.Errorf("obstacles remain: %#v", got)
	}
}
