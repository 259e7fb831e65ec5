package pod_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestTimeoutRetryAndPanic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(ctx context.Context, run core.Run) error {
			switch run.Job {
			case "times-out":
				<-ctx.Done()
				if !errors.Is(context.Cause(ctx), core.ErrTimeout) {
					t.Errorf("the context ended with %v", context.Cause(ctx))
				}
				return ctx.Err()
			case "panics":
				panic("oh")
			case "second-try":
				_, _ = run.Output().Write([]byte("some output"))
				if run.Attempt == 1 {
					return errors.New("not yet")
				}
			case "hopeless":
				return core.Permanent(errors.New("never"))
			}
			return nil
		})
		at := core.At(time.Now().Add(2 * time.Second))
		retry := core.Retry{Max: 1, Delay: time.Second}
		c.Put(
			core.Job{ID: "times-out", Handler: "work", Schedule: at, Timeout: time.Second},
			core.Job{ID: "panics", Handler: "work", Schedule: at},
			core.Job{ID: "second-try", Handler: "work", Schedule: at, Retry: retry},
			core.Job{ID: "hopeless", Handler: "work", Schedule: at, Retry: retry},
		)
		time.Sleep(10 * time.Second)
		p.Stop()
		c.Running.Wait()
		for id, want := range map[string]core.OutcomeKind{
			"times-out": core.TimedOut, "panics": core.Failed, "second-try": core.Succeeded, "hopeless": core.Failed,
		} {
			js := c.Job(id)
			if len(js.Recent) != 1 || js.Recent[0].Kind != want {
				t.Errorf("%s: %+v", id, js.Recent)
			}
		}
		if o := c.Job("second-try").Recent[0]; o.Attempt != 2 || o.Output != "some output" {
			t.Errorf("second-try: %+v", o)
		}
		if n := len(c.Ran("hopeless")); n != 1 {
			t.Errorf("a permanent error was tried %d times", n)
		}
		failed := 0
		for o, err := range c.Client().Outcomes(t.Context(), core.OutcomeQuery{}) {
			if err != nil {
				t.Fatal(err)
			}
			failed++
			if o.Kind == core.Succeeded {
				t.Errorf("%v is among the incidents", o)
			}
		}
		if failed != 3 {
			t.Errorf("%d incidents", failed)
		}
	})
}

func TestHandlerThatIgnoresItsContextIsAbandoned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(context.Context, core.Run) error {
			time.Sleep(20 * time.Second)
			return nil
		})
		c.Put(core.Job{ID: "deaf", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second)), Timeout: time.Second})
		time.Sleep(10 * time.Second)
		if n := c.Job("deaf").Counts; n.TimedOut != 1 {
			t.Errorf("8 s after its fire time: %+v", n)
		}
		p.Stop()
		c.Running.Wait()
	})
}

func TestCancelReachesTheHandler(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(ctx context.Context, _ core.Run) error {
			<-ctx.Done()
			return context.Cause(ctx)
		})
		fire := time.Now().Add(2 * time.Second)
		c.Put(core.Job{ID: "long", Handler: "work", Schedule: core.At(fire)})
		time.Sleep(3 * time.Second)
		cancelled := core.Trigger{Job: "long", Fire: fire}
		if err := c.Client().Cancel(t.Context(), cancelled, "enough"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if o := c.Job("long").Recent; len(o) != 1 || o[0].Kind != core.Cancelled || o[0].Reason != "enough" {
			t.Errorf("a second after the cancel: %+v", o)
		}
		if err := c.Client().Cancel(t.Context(), cancelled, ""); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("cancelled again: %v", err)
		}
		p.Stop()
		c.Running.Wait()
	})
}
