package pod_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestEveryAttemptIsReported: a run that fails and is tried again says so at once, with the cause, and keeps what became of each
// attempt, while it waits and after it has ended.
func TestEveryAttemptIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{Name: "p1"}, func(_ context.Context, run core.Run) error {
			fmt.Fprintf(run.Output(), "disk %d is full\n", run.Attempt)
			return fmt.Errorf("exit status %d", run.Attempt)
		})
		fire := time.Now().Add(2 * time.Second)
		c.Put(core.Job{ID: "backup", Handler: "work", Schedule: core.At(fire), Retry: core.Retry{Max: 2, Delay: 10 * time.Second}})

		check := func(where string, list []jobtype.Attempt, want int) {
			t.Helper()
			if len(list) != want {
				t.Fatalf("%s: %d attempts, want %d: %+v", where, len(list), want, list)
			}
			for i, a := range list {
				n := i + 1
				if a.Number != n || a.Kind != core.Failed || a.Pod != "p1" || a.Error != fmt.Sprintf("exit status %d", n) || a.Output != fmt.Sprintf("disk %d is full\n", n) {
					t.Errorf("%s: attempt %d is %+v", where, n, a)
				}
				if a.Started.Before(fire) || a.Ended.Before(a.Started) || a.Retry.Sub(a.Ended) < 8*time.Second {
					t.Errorf("%s: attempt %d has the times %v, %v, %v", where, n, a.Started, a.Ended, a.Retry)
				}
			}
		}
		time.Sleep(5 * time.Second)
		js := c.Job("backup")
		if len(js.Pending) != 1 || js.Pending[0].State != core.RunWaiting {
			t.Fatalf("pending: %+v", js.Pending)
		}
		check("waiting", js.Pending[0].Attempts, 1)
		if at := js.Pending[0].At; !at.Equal(js.Pending[0].Attempts[0].Retry) {
			t.Errorf("the run waits until %v, and its attempt says %v", at, js.Pending[0].Attempts[0].Retry)
		}
		time.Sleep(time.Minute)
		p.Stop()
		c.Running.Wait()

		js = c.Job("backup")
		if len(js.Recent) != 1 || js.Recent[0].Attempt != 3 || js.Recent[0].Error != "exit status 3" {
			t.Fatalf("recent: %+v", js.Recent)
		}
		check("ended", js.Recent[0].Attempts.All(), 2)
		for o, err := range c.Client().Outcomes(t.Context(), core.OutcomeQuery{}) {
			if err != nil {
				t.Fatal(err)
			}
			check("among all incidents", o.Attempts.All(), 2)
		}
		for n := 1; n <= 2; n++ {
			reported := c.Saw(core.EventRetry, func(ev core.Event) bool {
				return ev.Err != nil && ev.Err.Error() == fmt.Sprintf("exit status %d", n) && ev.Tried.Number == n && ev.Attempt == n+1
			})
			if !reported {
				t.Errorf("no event reported the failure of attempt %d", n)
			}
		}
	})
}

// TestLostAttemptIsReported: a run that is taken over from a dead pod names that pod and says why.
func TestLostAttemptIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		c.Put(core.Job{ID: "digest", Handler: "work", Schedule: core.At(time.Now().Add(5 * time.Second)), Recover: core.RecoverRerun})
		first := c.Start(core.Options{Name: "p1"}, func(ctx context.Context, _ core.Run) error {
			<-ctx.Done()
			return errors.New("too late")
		})
		time.Sleep(7 * time.Second)
		first.Kill()
		second := c.Start(core.Options{Name: "p2"}, nil)
		time.Sleep(time.Minute)
		first.Stop()
		second.Stop()
		c.Running.Wait()
		js := c.Job("digest")
		if len(js.Recent) != 1 || js.Recent[0].Kind != core.Succeeded || len(js.Recent[0].Attempts.All()) != 1 {
			t.Fatalf("recent: %+v", js.Recent)
		}
		a := js.Recent[0].Attempts.All()[0]
		if a.Kind != core.Lost || a.Pod != "p1" || a.Error != "its pod died" || a.Number != 1 {
			t.Errorf("the attempt that was lost: %+v", a)
		}
	})
}
