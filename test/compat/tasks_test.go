package compat_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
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

// testUnknownTasks checks that a pod of the release runs the jobs that RunWith creates, but
// leaves tasks and rate-limited jobs to a current pod.
func testUnknownTasks(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	ctx, s := t.Context(), x.scheduler()
	startServing(t, released, x.s, "old")
	x.do(current, "job add template --schedule manual -- sh DIR/program")
	template, err := s.Job(ctx, "template")
	x.check(err)

	rate := core.Rate{Starts: 100, Per: time.Second}
	x.check(s.Put(ctx, core.Job{ID: "limited", Handler: "exec", Payload: template.Payload, Schedule: core.Manual(), Group: "api", GroupRate: rate}))
	x.do(released, "job run limited")
	reserved := []string{"limited"}
	enqueue := func() {
		for _, task := range []core.Task{{}, {}, {Group: "db"}, {Group: "api", GroupRate: rate}} {
			task.Handler, task.Payload = "exec", template.Payload
			e, err := s.Enqueue(ctx, task)
			x.check(err)
			reserved = append(reserved, e.Job)
		}
	}
	enqueue()
	want := map[string]int{}
	for range 2 { // the second run shows that the pod has had time to read the tasks
		run, err := s.RunWith(ctx, "template", template.Payload)
		x.check(err)
		want[run.Job] = 1
		x.expect(want)
		x.pending(released, 0, run.Job)
		x.expectListed(released, run.Job)
	}
	x.expectListed(released, reserved...)
	x.expect(want)

	startServing(t, current, x.s, "new")
	enqueue()
	for _, id := range reserved {
		want[id] = 1
	}
	x.expect(want)
	x.pending(released, 0, reserved...)
	for _, id := range reserved {
		job, err := s.Job(ctx, id)
		x.check(err)
		if len(job.Recent) != 1 || job.Recent[0].Kind != core.Succeeded || job.Recent[0].Pod != "new" {
			t.Errorf("job %s did not succeed once on the current pod: %+v", id, job.Recent)
		}
	}
	x.expect(want)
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

// testBacklog checks that each version runs the tasks that the other has left waiting, and that the
// release leaves ordered tasks and tasks with a deadline to a current pod.
func testBacklog(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	want := map[string]int{}
	enqueue := func(bin, prefix string) {
		for i, flags := range []string{"", "--priority 7", "--group db", "--group api --group-rate 9/1s", "--at +1s"} {
			id := fmt.Sprint(prefix, i)
			x.do(bin, fmt.Sprintf("task enqueue --id %s %s -- sh DIR/program", id, flags))
			want[core.TaskID("exec", id)] = 1
		}
	}

	enqueue(current, "down")
	x.do(current, "task enqueue --id ordered --group hooks --ordered --discard -- sh DIR/program")
	x.do(current, "task enqueue --id deadline --deadline +1h -- sh DIR/program")
	x.do(current, "task enqueue --id debounced --debounce 1ms -- sh DIR/program")
	want["exec~debounced"] = 1
	x.do(current, "upgrade undo")
	old := startServing(t, released, x.s, "old")
	x.expect(want)
	stop(old)
	x.expect(want)

	enqueue(released, "up")
	// The release parks a task in a line of its own numbering, with the due time in seconds.
	store := x.open()
	recs, err := store.Get(t.Context(), core.GetQuery{Keys: []string{"job/exec~up2"}})
	x.check(err)
	parked := core.Record{Queue: "~waiting", Due: time.UnixMicro(12345<<32 | time.Now().Unix()), State: recs[0].State}
	applied, err := store.Apply(t.Context(), []core.Op{{Old: recs[0], New: parked}})
	x.check(err)
	x.check(applied.Results[0].Err)

	x.do(current, "task enqueue --id later --group hooks --ordered --at +9m -- sh DIR/program")
	upgraded := startServing(t, current, x.s, "new")
	want["exec~ordered"] = 1
	want["exec~deadline"] = 1
	x.expect(want)
	x.pending(released, 0, "exec~ordered")

	stop(upgraded)
	startServing(t, released, x.s, "downgraded")
	upgraded = startServing(t, current, x.s, "last")
	x.do(current, "task enqueue --id next --group hooks --ordered -- sh DIR/program")
	want["exec~next"] = 1
	x.expect(want)
	stop(upgraded)
	if !strings.Contains(upgraded.Output(), "ordered tasks are waiting") {
		t.Errorf("the pod left an ordered task without a warning:\n%s", upgraded.Output())
	}
}
