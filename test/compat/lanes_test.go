package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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

	startServing(t, reader, s, "reader")
	for _, what := range lacks("$", before, must(t, reader, s, "task list -o json").json(t), true) {
		t.Errorf("belfry task list: %s", what)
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

// testDowngradedLanes checks that the release runs all of that when the current version has stored it.
func testDowngradedLanes(t *testing.T, released, current string) {
	testStoredLanes(t, redisStore(t), current, released)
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

// testStoredBacklog checks that the current version runs the tasks that version 0.3.0, which had no
// lanes, has left waiting.
func testStoredBacklog(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	want := map[string]int{}
	for i, flags := range []string{"", "--priority 7", "--group db", "--group api --group-rate 9/1s", "--at +1s"} {
		x.do(released, fmt.Sprintf("task enqueue --id task%d %s -- sh DIR/program", i, flags))
		want[fmt.Sprint("exec~task", i)] = 1
	}

	// The release parks a task in a line of its own numbering, with the due time in seconds.
	store := x.open()
	recs, err := store.Get(t.Context(), core.GetQuery{Keys: []string{"job/exec~task2"}})
	x.check(err)
	parked := core.Record{Queue: "~waiting", Due: time.UnixMicro(12345<<32 | time.Now().Unix()), State: recs[0].State}
	applied, err := store.Apply(t.Context(), []core.Op{{Old: recs[0], New: parked}})
	x.check(err)
	x.check(applied.Results[0].Err)

	startServing(t, current, x.s, "new")
	x.expect(want)
}
