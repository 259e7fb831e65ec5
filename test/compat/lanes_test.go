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

// laneJobs defines a join, an "after completion" schedule and a union. Each job runs only once.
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
task enqueue --id deadline --deadline ` + farFuture + ` -- sh DIR/program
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
	x.write("jobs.yaml", laneJobs)
	x.do(bin, "job import DIR/jobs.yaml")
}

// discardedTask enqueues a task that leaves only a marker when it has finished.
const discardedTask = "task enqueue --id discarded --discard -- sh DIR/program"

// laneSequel continues laneJobs and laneTasks and repeats discardedTask.
const laneSequel = discardedTask + `
task enqueue --id debounced --debounce 1ms -- sh DIR/program
task enqueue --id four --group hooks --ordered -- sh DIR/program
job run stock`

// awaitJoin waits until the join of laneJobs has collected the success of "orders".
func (x *scenario) awaitJoin(bin string) {
	x.t.Helper()
	waitfor.Condition(x.t, "the join has a success", func() bool {
		join, _ := x.field(bin, "job get report", "join").(map[string]any)
		return strings.Contains(fmt.Sprint(join["succeeded"]), "orders")
	})
}

// testDowngradedLanes checks that the release continues with the waiting tasks, the marker of a
// discarded task and the half-complete join that the current version has left.
func testDowngradedLanes(t *testing.T, reader, writer string) {
	s := redisStore(t)
	x := newScenario(t, s)
	p := startServing(t, writer, s, "writer")
	x.importLaneJobs(writer)
	x.do(writer, discardedTask+"\njob run orders")
	want := map[string]int{"exec~discarded": 1, "orders": 1, "poll": 1, "union": 1}
	x.expect(want)
	x.awaitJoin(writer)
	x.do(writer, "maintenance hold --reason upgrade --drain\n"+laneTasks)
	before := must(t, writer, s, "task list -o json").json(t)
	stop(p)

	startServing(t, reader, s, "reader")
	for _, what := range lacks("$", before, must(t, reader, s, "task list -o json").json(t), true) {
		t.Errorf("belfry task list: %s", what)
	}
	x.do(reader, laneSequel+"\nmaintenance resume")
	for id := range strings.FieldsSeq("plain urgent limited deadline debounced one two three four") {
		want[core.TaskID("exec", id)] = 1
	}
	want["stock"], want["report"] = 1, 1
	x.expect(want)
	x.expectOrder("exec~one", "exec~two", "exec~three", "exec~four")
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
