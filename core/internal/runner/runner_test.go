package runner

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A testRunner has one worker, and a handler that ignores its cancellation for a minute.
type testRunner struct {
	*Runner

	t     *testing.T
	clock *clock.Clock
}

func withRunner(t *testing.T, test func(*testing.T, testRunner)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		work := func(context.Context, ClaimedRun) *Failure {
			time.Sleep(time.Minute)
			return nil
		}
		loop, c := eventloop.New(), clock.New(nil)
		loop.Begin(t.Context())
		r := New(Config{
			Clock:    c,
			Workers:  admission.Workers{Total: 1},
			Handlers: map[string]Handler{"work": work},
			Listener: silentListener{},
			Loop:     loop,
			Check:    func(*Call, clock.Reading) error { return nil },
		})
		r.Begin(t.Context())
		test(t, testRunner{r, t, c})
		time.Sleep(time.Hour)
	})
}

func (r testRunner) schedule(id string, dueIn clock.Micros) *Call {
	now := r.clock.Now()
	spec := jobdef.NewSpec(jobdef.Job{ID: id, Handler: "work", Schedule: jobtype.Schedule(schedule.Every(time.Hour))}, 1)
	call := &Call{Spec: spec, Run: step.Run{Claim: id, Fire: now.Store + dueIn}}
	r.Add(call, &step.State{}, now)
	r.Schedule(call, now)
	return call
}

// expect lets time pass as the event loop would, and compares the results of that time.
func (r testRunner) expect(after time.Duration, want ...string) {
	r.t.Helper()
	var got []string
	for end := time.Now().Add(after); time.Now().Before(end); {
		bubble.Sleep(10 * time.Millisecond)
		r.Advance(r.clock.Now())
		for _, result := range r.Results() {
			text := result.Claim
			if result.Type == step.EventReturned {
				text += " is returned"
			} else if !result.Late {
				text += " is " + result.Kind.String()
			}
			if result.Last {
				text += " and frees its worker"
			}
			got = append(got, text)
		}
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("results %q, want %q", got, want)
	}
}

func TestStuckHandlerReportsItsOutcomeBeforeItFreesItsWorker(t *testing.T) {
	withRunner(t, func(t *testing.T, r testRunner) {
		call := r.schedule("a", 0)
		r.expect(time.Second)
		r.Stop(call, errs.ErrTimeout, r.clock.Now())
		r.expect(AbandonAfter+time.Second, "a is timed-out")
		if r.Idle() || r.Stuck().Handlers != 1 {
			t.Errorf("idle: %v, stuck handlers: %d; want false and 1", r.Idle(), r.Stuck().Handlers)
		}
		r.expect(time.Minute, "a and frees its worker")
		if !r.Idle() || r.Stuck().Handlers != 0 {
			t.Errorf("idle: %v, stuck handlers: %d; want true and 0", r.Idle(), r.Stuck().Handlers)
		}
	})
}

func TestStoppedCallNeverStarts(t *testing.T) {
	withRunner(t, func(t *testing.T, r testRunner) {
		returned, cancelled := r.schedule("a", clock.Second), r.schedule("b", clock.Second)
		r.Stop(returned, errs.ErrSessionLost, r.clock.Now())
		r.Stop(cancelled, errs.ErrCancelled, r.clock.Now())
		r.expect(2*time.Minute, "a is returned and frees its worker", "b is cancelled and frees its worker")
		if at, decided := returned.Start(); at != 0 || !decided {
			t.Errorf("Start() = %v, %v; want 0, true", at, decided)
		}
	})
}

func TestCallBehindALongRunIsReturned(t *testing.T) {
	withRunner(t, func(_ *testing.T, r testRunner) {
		r.schedule("long", 0)
		r.schedule("next", clock.Second)
		r.expect(2*time.Second, "next is returned and frees its worker")
		r.expect(time.Minute, "long is succeeded and frees its worker")
	})
}
