package core_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/core"
)

func ExampleScheduler_SetOverride() {
	ctx := context.Background()
	s, stop := startPod(func(*core.Scheduler) {})
	defer stop()

	// The groups of the queue share the provider's rate.
	if _, err := s.SetOverride(ctx, core.Override{Queue: "mail", Rate: core.Rate{Starts: 600, Per: time.Minute}}); err != nil {
		log.Panic(err)
	}

	// Throttle and hold one tenant for an hour, and then release it early.
	if _, err := s.SetOverride(ctx, core.Override{Group: "acme", Limit: 2, Hold: true, Until: time.Now().Add(time.Hour)}); err != nil {
		log.Panic(err)
	}
	if err := s.ClearOverride(ctx, core.OverrideFilter{Group: "acme", Hold: true}); err != nil {
		log.Panic(err)
	}

	group, err := s.Group(ctx, "acme")
	if err != nil {
		log.Panic(err)
	}
	for i := range group.Overrides {
		fmt.Println("limit:", group.Overrides[i].Limit, "hold:", group.Overrides[i].Hold)
	}
	// Output:
	// limit: 2 hold: false
}

// backOff holds a group for the time that its provider has asked for, and postpones the run.
func backOff(ctx context.Context, s *core.Scheduler, run core.Run, group string, wait time.Duration) error {
	_, err := s.SetOverride(ctx, core.Override{Group: group, Hold: true, Until: time.Now().Add(wait), Reason: "the provider is busy"})
	if err != nil && !errors.Is(err, core.ErrExists) { // with ErrExists, the group is already held for longer
		run.Logger().WarnContext(ctx, "cannot hold the group", slog.Any("error", err))
	}
	return core.Snooze(wait)
}

func ExampleScheduler_ChangeTasks() {
	ctx := context.Background()
	s, stop := startPod(func(*core.Scheduler) {})
	defer stop()
	campaign := Remind.With(core.Task{Group: "acme", GroupLimit: 10, At: time.Now().Add(time.Hour)})
	if _, err := campaign.EnqueueAll(ctx, s, make([]Note, 1500), nil); err != nil {
		log.Panic(err)
	}

	cancelled := 0
	change := core.TaskChange{Action: core.CancelTasks, Group: "acme"}
	for more := true; more; more = change.After != "" {
		result, err := s.ChangeTasks(ctx, change)
		if err != nil {
			log.Panic(err)
		}
		cancelled += result.Tasks
		change.After = result.After
	}
	fmt.Println("cancelled:", cancelled)
	// Output: cancelled: 1500
}
