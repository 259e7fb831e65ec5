package compat_test

import (
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// testFailureStreak checks that a pod of the release runs a job whose streak of failures the current
// version has stored, and that the streak then includes that pod's failures.
func testFailureStreak(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	s := x.scheduler()
	payload := core.Bytes([]byte(`{"argv": ["false"]}`))
	x.check(s.Put(t.Context(), core.Job{ID: "broken", Handler: "exec", Payload: payload, Schedule: core.Manual(), Keep: 1}))

	var triggers []core.Trigger
	for _, bin := range []string{current, released} {
		p := startServing(t, bin, x.s, "worker")
		for range 2 {
			trigger, err := s.RunNow(t.Context(), "broken")
			x.check(err)
			triggers = append(triggers, trigger)
			waitfor.Condition(t, "the run has failed", func() bool {
				job, err := s.Job(t.Context(), "broken")
				return err == nil && job.Counts.Failed == uint64(len(triggers))
			})
		}
		stop(p)
	}

	job, err := s.Job(t.Context(), "broken")
	x.check(err)
	streak := job.FailureStreak
	if streak == nil || streak.Times != len(triggers) || !streak.Since.Equal(triggers[0].Fire) || streak.AtLeast {
		t.Errorf("the streak is %+v after %v", streak, triggers)
	}
}
