package belfrytest_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
)

// Running pods are what makes simulated time slow, so they must be stopped while tasks wait.
func TestPodsRestWhileGroupsWait(t *testing.T) {
	t.Parallel()
	start := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	rate := core.Rate{Starts: 2, Per: day}
	for name, test := range map[string]struct {
		task     core.Task
		override core.Override
		snooze   bool
		hours    []int
	}{
		"rate":          {task: core.Task{Group: "g", GroupRate: rate}, hours: []int{0, 0, 24}},
		"deadline":      {task: core.Task{Group: "g", GroupRate: rate, Deadline: start.Add(5 * time.Hour)}, hours: []int{0, 0}},
		"ordered":       {task: core.Task{Group: "g", Ordered: true}, snooze: true, hours: []int{0, 20, 20, 20}},
		"hold":          {task: core.Task{Group: "g"}, override: core.Override{Group: "g", Hold: true, Until: start.Add(day)}, hours: []int{24, 24, 24}},
		"rate override": {task: core.Task{Group: "g"}, override: core.Override{Group: "g", Rate: rate}, hours: []int{0, 0, 24}},
		"queue rate":    {override: core.Override{Queue: core.DefaultQueue, Rate: rate}, hours: []int{0, 12, 24}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var mu sync.Mutex
			var hours []int
			handler := func(context.Context, core.Run) error {
				mu.Lock()
				defer mu.Unlock()
				elapsed := time.Since(start).Round(5 * time.Second)
				if elapsed%time.Hour != 0 {
					t.Errorf("an attempt started after %v", elapsed)
				}
				hours = append(hours, int(elapsed.Hours()))
				if test.snooze && len(hours) == 1 {
					return core.Snooze(20 * time.Hour)
				}
				return nil
			}
			belfrytest.Run(t, func(s *core.Scheduler) { s.Handle("send", handler) }, func(t *testing.T, c *belfrytest.Cluster) {
				if test.override != (core.Override{}) {
					_, err := c.Scheduler.SetOverride(t.Context(), test.override)
					must(t, err)
				}
				test.task.Handler = "send"
				for range 3 {
					enqueue(t, c, test.task)
				}
				for hour := range 26 {
					c.AdvanceTo(start.Add(time.Duration(hour)*time.Hour + 30*time.Minute))
					if pods, err := c.Scheduler.Pods(t.Context()); err != nil || len(pods) > 0 {
						t.Fatalf("%d pods run in hour %d: %v", len(pods), hour, err)
					}
				}
				if !slices.Equal(hours, test.hours) || len(c.TaskOutcomes("send")) != 3 {
					t.Errorf("attempts in the hours %v, with the outcomes %v", hours, c.TaskOutcomes("send"))
				}
			})
		})
	}
}
