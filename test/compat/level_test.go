package compat_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// testFinishUpgrade finishes the upgrade of a Redis store at level 1 while a producer keeps enqueuing
// tasks. The pods move a backlog into the group index meanwhile.
func testFinishUpgrade(t *testing.T, s store, released, current string) {
	x := newScenario(t, s)
	want := x.enqueueGroups(released, "held", 3000) // more entries than one script call moves
	x.do(released, "maintenance hold --queue held --reason backlog")
	p := x.startProducer(current)
	p.await(20)

	for _, name := range []string{"new0", "new1"} {
		startServing(t, current, x.s, name, "--queues", "default,held", "--concurrency", "8", "--session-ttl", waitfor.Limit.String())
		p.await(10)
	}
	if r := call(t, current, x.dir, x.s.client, "doctor"); !strings.Contains(r.out, "notice: upgrade: no older pod") {
		t.Errorf("the upgrade is not mentioned: %+v", r)
	}

	x.do(current, "upgrade finish")
	if status := must(t, current, x.s, "upgrade status").out; strings.Contains(status, "do:") {
		t.Errorf("the upgrade is not finished: %s", status)
	}
	x.do(current, "task cancel exec~task0\ntask reschedule exec~task1 --at +1s")
	delete(want, "exec~task0")
	p.await(40)
	x.do(current, "maintenance resume --queue held")
	p.await(40)

	p.verify(want)
}

// enqueueGroups enqueues n tasks in 50 groups, and returns the executions to expect.
func (x *scenario) enqueueGroups(bin, queue string, n int) map[string]int {
	x.t.Helper()
	const line = `{"id":"task%d","group":"tenant%d","queue":%q,"handler":"exec","payload":{"argv":["sh",%q]}}` + "\n"
	var lines strings.Builder
	want := map[string]int{}
	for i := range n {
		fmt.Fprintf(&lines, line, i, i%50, queue, filepath.Join(x.dir, "program"))
		want[fmt.Sprint("exec~task", i)] = 1
	}
	write(x.t, filepath.Join(x.dir, "tasks.jsonl"), lines.String())
	x.do(bin, "task enqueue --file DIR/tasks.jsonl")
	return want
}
