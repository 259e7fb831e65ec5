package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// laneJobs defines a job of each kind that version 0.4.0 added. Each runs only once.
const laneJobs = `jobs:
  - {id: orders, schedule: manual, on_success: [report], handler: exec, payload: &program {argv: [sh, DIR/program, "a&b"]}}
  - {id: stock, schedule: manual, on_success: [report], handler: exec, payload: *program}
  - {id: report, schedule: manual, requires: [orders, stock], handler: exec, payload: *program}
  - {id: poll, schedule: every 1h after completion, handler: exec, payload: *program}
  - {id: union, schedule: [every 100ms, cron 0 3 * * * UTC], max_runs: 1, handler: exec, payload: *program}
`

// laneTasks enqueues a task of each kind. The IDs of the ordered tasks do not sort in their order.
const laneTasks = `task enqueue --id plain -- sh DIR/program
task enqueue --id urgent --priority 7 -- sh DIR/program
task enqueue --id limited --group api --group-rate 9/1s -- sh DIR/program
task enqueue --id deadline --deadline +1h -- sh DIR/program
task enqueue --id debounced --debounce 1h -- false
task enqueue --id one --group hooks --ordered -- sh DIR/program
task enqueue --id two --group hooks --ordered --discard -- sh DIR/program
task enqueue --id three --group hooks --ordered -- sh DIR/program`

// expectOrder checks the order in which some jobs were executed.
func (x *scenario) expectOrder(want ...string) {
	x.t.Helper()
	text, err := os.ReadFile(filepath.Join(x.dir, "executions"))
	x.check(err)
	got := slices.DeleteFunc(strings.Fields(string(text)), func(id string) bool { return !slices.Contains(want, id) })
	if !slices.Equal(got, want) {
		x.t.Errorf("the order was %v, want %v", got, want)
	}
}

func (x *scenario) importLaneJobs(bin string) {
	x.t.Helper()
	write(x.t, filepath.Join(x.dir, "jobs.yaml"), strings.ReplaceAll(laneJobs, "DIR", x.dir))
	x.do(bin, "job import DIR/jobs.yaml")
}

// testStoredLanes checks that one version continues with the waiting tasks, the marker of a discarded
// task and the half-complete join that another version has left.
func testStoredLanes(t *testing.T, s store, writer, reader string) {
	handOverLanes(t, s, writer, reader, "")
}

// handOverLanes is testStoredLanes for a reader that may need a lower level. undo is the command
// with which the writer then lowers the level, or "".
func handOverLanes(t *testing.T, s store, writer, reader, undo string) {
	t.Helper()
	const discarded = "task enqueue --id discarded --discard -- sh DIR/program"
	x := newScenario(t, s)
	p := startServing(t, writer, s, "writer")
	x.importLaneJobs(writer)
	x.do(writer, discarded+"\njob run orders")
	want := map[string]int{"exec~discarded": 1, "orders": 1, "poll": 1, "union": 1}
	x.expect(want)
	waitfor.Condition(t, "the join has a success", func() bool {
		join, _ := x.field(writer, "job get report", "join").(map[string]any)
		return strings.Contains(fmt.Sprint(join["succeeded"]), "orders")
	})
	x.do(writer, "maintenance hold --reason upgrade --drain\n"+laneTasks)
	before := must(t, writer, s, "task list -o json").json(t)
	stop(p)
	x.do(writer, undo)

	startServing(t, reader, s, "reader")
	for _, what := range lacks("$", before, must(t, reader, s, "task list -o json").json(t), true) {
		// The undo converts the records, and version 0.4.0 does not show tickets.
		downgraded := strings.Contains(what, ".version is ") || strings.HasSuffix(what, ".progress.ticket is gone")
		if undo == "" || !downgraded {
			t.Errorf("belfry task list: %s", what)
		}
	}
	x.do(reader, discarded+`
		task enqueue --id debounced --debounce 1ms -- sh DIR/program
		task enqueue --id four --group hooks --ordered -- sh DIR/program
		maintenance resume
		job run stock`)
	for id := range strings.FieldsSeq("plain urgent limited deadline debounced one two three four") {
		want[core.TaskID("exec", id)] = 1
	}
	want["stock"], want["report"] = 1, 1
	x.expect(want)
	x.expectOrder("exec~one", "exec~two", "exec~three", "exec~four")
}

// testDowngradedLanes returns a check that the release runs all of that when the current version has
// stored it.
func testDowngradedLanes(undo string) check {
	return func(t *testing.T, released, current string) { handOverLanes(t, redisStore(t), current, released, undo) }
}

// testMixedLanes lets both versions enqueue and run tasks at once, and feed one join.
func testMixedLanes(t *testing.T, s store, released, current string) {
	x := newScenario(t, s)
	startServing(t, released, x.s, "old", "--queues", "default,old")
	startServing(t, current, x.s, "new", "--queues", "default,new")
	x.importLaneJobs(released)
	x.do(current, "job update orders --queue old\njob update stock --queue new\njob run orders\njob run stock")

	want := map[string]int{"orders": 1, "stock": 1, "report": 1, "poll": 1, "union": 1}
	var ordered []string
	for i, bin := range slices.Repeat([]string{released, current}, 3) {
		for name, flags := range map[string]string{"ordered": "--group hooks --ordered", "discarded": "--discard", "debounced": "--debounce 1ms"} {
			x.do(bin, fmt.Sprintf("task enqueue --id %s%d %s -- sh DIR/program", name, i, flags))
			want[fmt.Sprint("exec~", name, i)] = 1
		}
		ordered = append(ordered, fmt.Sprint("exec~ordered", i))
	}
	x.expect(want)
	x.expectOrder(ordered...)
}

// testRepeatedPut checks that neither version rewrites the unchanged definitions of the other.
func testRepeatedPut(t *testing.T, released, current string) {
	for _, bins := range [][2]string{{released, current}, {current, released}} {
		x := newScenario(t, redisStore(t))
		x.importLaneJobs(bins[0])
		x.do(bins[0], `job add typed --every 1h --handler log --payload {"message":"a&b"}`)
		spaced := core.Bytes([]byte(`{"message": "a&b"}`))
		x.check(x.scheduler().Put(t.Context(), core.Job{ID: "bytes", Handler: "log", Schedule: core.Manual(), Payload: spaced}))

		expectUnmodified := x.watch("orders", "report", "poll", "union", "typed", "bytes")
		x.importLaneJobs(bins[1])
		x.do(bins[1], `job update typed --payload {"message":"a&b"}
			job update bytes --handler log`)
		expectUnmodified()
	}
}
