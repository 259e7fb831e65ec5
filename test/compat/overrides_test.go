package compat_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// featureJobs defines jobs with required features, in the queue QUEUE. The first job runs the
// scenario's program only if its parameter arrives unchanged.
const featureJobs = `jobs:
  - id: QUEUE/resend
    queue: QUEUE
    schedule: manual
    description: Text
    runbook: https://example.com/
    params: [{name: who, pattern: "C-[0-9]+", required: true}]
    handler: exec
    payload: {argv: ['[ "$BELFRY_PARAM_WHO" = C-7 ] && sh DIR/program'], shell: true}
  - id: QUEUE/steady
    queue: QUEUE
    schedule: manual
    retry: {max: 1, jitter: -1}
    handler: exec
    payload: {argv: [sh, DIR/program]}
`

// featureWork leaves runs of those jobs and tasks with overrides in the queue QUEUE.
const featureWork = `job import DIR/jobs.yaml
job run QUEUE/resend --param who=C-7
job run QUEUE/steady
queues set QUEUE --rate 50/1s --until ` + farFuture + `
groups set QUEUE --hold --limit 2 --rate 100/1m --reason campaign
task enqueue --id QUEUE-held --queue QUEUE --group QUEUE -- sh DIR/program
task enqueue --id QUEUE-free --queue QUEUE -- sh DIR/program`

// storeOverrides stores featureJobs and featureWork for a queue.
func (x *scenario) storeOverrides(bin, queue string) {
	x.t.Helper()
	x.write("jobs.yaml", strings.ReplaceAll(featureJobs, "QUEUE", queue))
	x.do(bin, strings.ReplaceAll(featureWork, "QUEUE", queue))
}

// compareOverrides checks that both versions show the same jobs and overrides for a queue.
func (x *scenario) compareOverrides(released, current, queue string) {
	x.t.Helper()
	export := "job export --prefix " + queue + "/" // only the release would export the tasks
	for line, text := range map[string]string{"job get " + queue + "/resend": "C-7", export: "jitter", "maintenance status": "campaign"} {
		old := must(x.t, released, x.s, line+" -o json")
		if !strings.Contains(old.out, text) {
			x.t.Errorf("belfry %s does not show %s: %s", line, text, old.out)
		}
		for _, what := range lacks("$", old.json(x.t), must(x.t, current, x.s, line+" -o json").json(x.t), true) {
			x.t.Errorf("belfry %s: %s", line, what)
		}
	}
}

// obeyOverrides checks that a pod of one binary runs the work of a queue, and runs the held task only
// after the client has cleared the hold.
func (x *scenario) obeyOverrides(pod, client, queue string) {
	x.t.Helper()
	startServing(x.t, pod, x.s, queue, "--queues", queue)
	want := map[string]int{queue + "/resend": 1, queue + "/steady": 1, "exec~" + queue + "-free": 1}
	x.expect(want)
	x.do(client, "groups clear "+queue+" --hold")
	want["exec~"+queue+"-held"] = 1
	x.expect(want)
}

// testMixedOverrides checks that each version reads and obeys the overrides, parameters and required
// features that the other version has stored in a shared store.
func testMixedOverrides(t *testing.T, s store, released, current string) {
	old, now := newScenario(t, s), newScenario(t, s)
	old.storeOverrides(current, "old")
	now.storeOverrides(released, "new")
	old.compareOverrides(released, current, "old")
	old.obeyOverrides(released, current, "old")
	now.obeyOverrides(current, released, "new")
}

// testMixedRoster runs tasks on a fleet that is large enough to share its sessions through
// the roster. Each version in turn writes the roster before pods of the other version join.
func testMixedRoster(t *testing.T, released, current string) {
	for name, c := range map[string]struct{ author, joiner string }{"released": {released, current}, "current": {current, released}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const authors = 9
			x := newScenario(t, redisStore(t))
			ttl := waitfor.Limit.String() // load must not make a task run twice
			for i := range authors {
				startServing(t, c.author, x.s, fmt.Sprint("pod", i), "--session-ttl", ttl)
			}
			store := x.open()
			waitfor.Condition(t, "a pod has written the roster", func() bool {
				recs, err := store.Get(t.Context(), core.GetQuery{Keys: []string{"roster"}})
				return err == nil && recs[0].Version != 0
			})
			startServing(t, c.joiner, x.s, "joiner", "--session-ttl", ttl, "--queues", "default,own")

			want := x.enqueueGroups(c.joiner, core.DefaultQueue, 200)
			x.do(c.author, `task enqueue --id own --queue own -- sh DIR/program
				job add everywhere --schedule manual --every-pod all -- sh DIR/program
				job run everywhere`)
			want["exec~own"], want["everywhere"] = 1, authors+1
			x.expect(want)
		})
	}
}
