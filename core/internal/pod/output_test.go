package pod_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// outputsOf returns the output records in the store.
func outputsOf(c *clustertest.Cluster) []core.Record {
	c.T.Helper()
	recs, err := c.Store.List(c.T.Context(), core.ListQuery{Prefix: "output/", Limit: core.MaxPage, Spec: true})
	if err != nil {
		c.T.Fatal(err)
	}
	return recs
}

// outputOf reads the output of a job's only live run through a separate client.
func outputOf(c *clustertest.Cluster, id string) jobtype.Output {
	c.T.Helper()
	js := c.Job(id)
	if len(js.Pending) != 1 {
		c.T.Fatalf("%s has %d live runs", id, len(js.Pending))
	}
	o, err := c.Client().Output(c.T.Context(), js.Pending[0].Run)
	if err != nil {
		c.T.Fatal(err)
	}
	return o
}

// Another client can read what a running handler writes and logs. The output record is deleted when
// the run ends.
func TestOutputIsSeenWhileARunGoesOn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{Name: "a", Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, run core.Run) error {
			for i := range 10 {
				fmt.Fprintf(run.Output(), "line %d\n", i)
				time.Sleep(time.Second)
			}
			slog.New(slog.NewTextHandler(run.Output(), nil)).InfoContext(ctx, "nearly there", slog.Int("left", 1))
			time.Sleep(5 * time.Second)
			return nil
		})
		c.Put(core.Job{ID: "long/one", Handler: "work", Schedule: core.At(time.Now().Add(time.Second))})
		time.Sleep(2 * time.Second)
		if o := outputOf(c, "long/one"); o.Wrote != 0 || !o.At.IsZero() {
			t.Errorf("a one-second run published %+v", o)
		}
		time.Sleep(4 * time.Second)
		first := outputOf(c, "long/one")
		if !strings.HasPrefix(first.Text, "line 0\nline 1\nline 2\n") || first.Wrote != int64(len(first.Text)) {
			t.Errorf("after five seconds: %+v", first)
		}
		time.Sleep(8 * time.Second)
		then := outputOf(c, "long/one")
		if next, missed := then.Since(first.Wrote); missed != 0 || !strings.HasPrefix(next, "line ") || !strings.HasSuffix(next, "level=INFO msg=\"nearly there\" left=1\n") {
			t.Errorf("then came %q, and %d bytes were missed", next, missed)
		}
		time.Sleep(10 * time.Second)
		if js := c.Job("long/one"); len(js.Recent) != 1 || !strings.Contains(js.Recent[0].Output, "line 9\n") {
			t.Errorf("the outcome has %+v", js.Recent)
		}
		if left := outputsOf(c); len(left) != 0 {
			t.Errorf("%d records are left", len(left))
		}
		p.Stop()
		c.Running.Wait()
	})
}

// A pod publishes a bounded amount of output however much its runs print, and every run gets a
// turn.
func TestOutputIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const runs = 100
		c := clustertest.New(t)
		var largest atomic.Int64 // written by one goroutine of the pod
		store := connect(c, faultstore.Rule{Methods: faultstore.Apply, If: writesOutput, Before: func(call *faultstore.Call) {
			size := 0
			for _, op := range call.Ops {
				size += len(op.New.Spec)
			}
			largest.Store(max(largest.Load(), int64(size)))
		}})
		page := strings.Repeat("0123456789abcde\n", 2048)
		p := c.StartWith(store, core.Options{Concurrency: runs}, func(ctx context.Context, run core.Run) error {
			for ctx.Err() == nil {
				_, _ = io.WriteString(run.Output(), page)
				time.Sleep(time.Second)
			}
			return context.Cause(ctx)
		})
		many := clustertest.Jobs(runs, false)
		for i := range many {
			many[i].Schedule = core.At(time.Now().Add(time.Second))
		}
		c.Put(many...)
		time.Sleep(time.Minute)
		if n := len(outputsOf(c)); n != runs {
			t.Errorf("%d of %d runs can be followed", n, runs)
		}
		if most := largest.Load(); most > 256<<10 || most == 0 {
			t.Errorf("the pod wrote %d bytes at once", most)
		}
		if o := outputOf(c, "job-7"); len(o.Text) > 16<<10 || o.Wrote < 1<<20 {
			t.Errorf("of %d bytes %d are shown", o.Wrote, len(o.Text))
		}
		p.Stop()
		c.Running.Wait()
		if left := outputsOf(c); len(left) != 0 {
			t.Errorf("%d records are left by a pod that has stopped", len(left))
		}
	})
}

func writesOutput(call *faultstore.Call) bool {
	return faultstore.HasOps(call) && strings.HasPrefix(call.Keys[0], "output/")
}

// If the store has no space for output, the output is visible only after the run ends. The run
// itself is not affected.
func TestFullStoreHarmsNoRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		full := faultstore.Rule{Methods: faultstore.Apply, If: writesOutput, Refuse: fmt.Errorf("no room: %w", core.ErrFull)}
		p := c.StartWith(connect(c, full), core.Options{}, func(_ context.Context, run core.Run) error {
			_, err := io.WriteString(run.Output(), "done\n")
			time.Sleep(10 * time.Second)
			return err
		})
		c.Put(core.Job{ID: "long", Handler: "work", Schedule: core.At(time.Now().Add(time.Second))})
		time.Sleep(15 * time.Second)
		if js := c.Job("long"); len(js.Recent) != 1 || js.Recent[0].Kind != core.Succeeded || js.Recent[0].Output != "done\n" {
			t.Errorf("the run has come to %+v", js.Recent)
		}
		if c.Saw(core.EventStore, nil) {
			t.Error("the pod takes the store for one that is away")
		}
		p.Stop()
		c.Running.Wait()
	})
}

// smallEntriesOnly rejects history entries above 8 KiB, as a full Redis does.
var smallEntriesOnly = faultstore.Rule{Methods: faultstore.Apply, Refuse: core.ErrFull, If: func(call *faultstore.Call) bool {
	return slices.ContainsFunc(call.Ops, func(op core.Op) bool {
		return slices.ContainsFunc(op.History, func(e core.Entry) bool { return len(e.Data) > 8<<10 })
	})
}}

// The earlier attempts make an outcome too large for a full store, even after its own error and
// output were truncated.
func TestFullStoreAcceptsOutcomeAfterManyAttempts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		text := strings.Repeat("x", 2000)
		p := c.StartWith(connect(c, smallEntriesOnly), core.Options{}, func(_ context.Context, run core.Run) error {
			_, _ = io.WriteString(run.Output(), text)
			return errors.New(text)
		})
		retry := core.Retry{Max: 10, Delay: time.Second, Cap: time.Second}
		c.Put(core.Job{ID: "loud", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Retry: retry})
		time.Sleep(time.Minute)
		if recent := c.Job("loud").Recent; len(recent) != 1 || recent[0].Attempt != 11 || recent[0].Error != text[:200] {
			t.Errorf("the outcomes are %+v, want the failure of attempt 11", recent)
		}
		p.Stop()
		c.Running.Wait()
	})
}

// Another pod deletes a dead pod's output record but keeps the records of active runs.
func TestOutputOfADeadPodIsSwept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		long := func(ctx context.Context, run core.Run) error {
			_, _ = io.WriteString(run.Output(), "here I am\n")
			<-ctx.Done()
			return context.Cause(ctx)
		}
		dies := c.Start(core.Options{Name: "dies"}, long)
		c.Put(core.Job{ID: "a", Handler: "work", Schedule: core.At(time.Now().Add(time.Second))})
		time.Sleep(10 * time.Second)
		dies.Kill()
		lives := c.Start(core.Options{Name: "lives"}, long)
		c.Put(core.Job{ID: "b", Handler: "work", Schedule: core.At(time.Now().Add(time.Second))})
		time.Sleep(time.Minute)
		if n := len(outputsOf(c)); n != 2 {
			t.Fatalf("%d records before the sweep, not 2", n)
		}
		time.Sleep(10 * time.Minute)
		if left := outputsOf(c); len(left) != 1 || string(left[0].Spec) != "here I am\n" || !strings.HasPrefix(left[0].Key, "output/b/") {
			t.Errorf("after the sweep there are %+v", left)
		}
		lives.Stop()
		c.Running.Wait()
		if !errors.Is(dies.WaitForExit(), core.ErrClosed) {
			t.Error("the pod was not killed")
		}
	})
}
