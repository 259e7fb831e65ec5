package compat_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// expectListed checks that the binary lists and shows each of the jobs.
func (x *scenario) expectListed(bin string, ids ...string) {
	x.t.Helper()
	jobs := list(x.t, bin, x.s, "job list")
	for _, id := range ids {
		if !slices.ContainsFunc(jobs, func(job map[string]any) bool { return job["id"] == id }) {
			x.t.Errorf("job %s is not listed", id)
		}
		x.do(bin, "job get "+id+"\nruns "+id)
	}
}

// runEmbedded runs a pod of the current version until handler has been called. It returns the run
// that the first call received.
func (x *scenario) runEmbedded(handler core.Handler) core.Run {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), waitfor.Limit)
	defer cancel()
	s, first := x.scheduler(), make(chan core.Run, 1)
	s.Handle("exec", func(ctx context.Context, run core.Run) error {
		defer cancel()
		select {
		case first <- run:
		default:
		}
		return handler(ctx, run)
	})
	x.check(s.Run(ctx))
	if len(first) == 0 {
		x.t.Fatal("the handler was not called")
	}
	return <-first
}

// testProgress checks that a pod of the release finishes a snoozed run and keeps the job's
// checkpoint. The next run on a current pod must see the checkpoint and the success.
func testProgress(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	x.do(current, "job add progress --schedule manual -- sh DIR/program")
	x.check(x.scheduler().Edit(t.Context(), "progress", func(job *core.Job) error {
		job.Schedule = core.At(time.Now())
		return nil
	}))
	snoozed := x.runEmbedded(func(ctx context.Context, run core.Run) error {
		if err := run.SaveCheckpoint(ctx, core.Bytes([]byte("row 7"))); err != nil {
			return err
		}
		return core.Snooze(time.Second)
	})
	x.expectListed(released, "progress")

	old := startServing(t, released, x.s, "old")
	x.expect(map[string]int{"progress": 1})
	x.pending(released, 0, "progress")
	x.expectListed(released, "progress")
	stop(old)

	x.do(released, "job run progress")
	next := x.runEmbedded(func(context.Context, core.Run) error { return nil })
	if got := string(next.Checkpoint.Bytes()); got != "row 7" {
		t.Errorf("the checkpoint is %q after the release has run the job", got)
	}
	if !next.LastSuccess.Equal(snoozed.Fire) {
		t.Errorf("the last success is %v, but the release has run %v", next.LastSuccess, snoozed.Fire)
	}
}
