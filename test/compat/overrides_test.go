package compat_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// featureJobs defines jobs that need the features of version 0.5.0, in the queue QUEUE. They run the
// scenario's program only if their input arrives unchanged.
const featureJobs = `jobs:
  - id: QUEUE/resend
    queue: QUEUE
    schedule: manual
    description: Text
    runbook: https://example.com/
    params: [{name: who, pattern: "C-[0-9]+", required: true}]
    handler: exec
    payload: {argv: ['[ "$BELFRY_PARAM_WHO" = C-7 ] && sh DIR/program'], shell: true}
  - id: QUEUE/literal
    queue: QUEUE
    schedule: manual
    retry: {max: 1, jitter: -1}
    handler: exec
    payload: {argv: [sh, -c, 'grep -q "{text}" && sh "$0"', DIR/program], literal_stdin: "${text}"}
`

// featureWork leaves runs of those jobs and tasks with overrides in the queue QUEUE.
const featureWork = `job import DIR/jobs.yaml
job run QUEUE/resend --param who=C-7
job run QUEUE/literal
queues set QUEUE --rate 50/1s --until +24h
groups set QUEUE --hold --limit 2 --rate 100/1m --reason campaign
task enqueue --id QUEUE-held --queue QUEUE --group QUEUE -- sh DIR/program
task enqueue --id QUEUE-free --queue QUEUE -- sh DIR/program`

// testMixedOverrides checks that each version reads and obeys the overrides, parameters and required
// features that the other version has stored.
func testMixedOverrides(t *testing.T, s store, released, current string) {
	x := newScenario(t, s)
	writers := map[string]string{"old": current, "new": released} // by the queue, which the other version serves
	for queue, bin := range writers {
		fill := strings.NewReplacer("QUEUE", queue, "DIR", x.dir)
		write(t, filepath.Join(x.dir, "jobs.yaml"), fill.Replace(featureJobs))
		x.do(bin, fill.Replace(featureWork))
	}
	for line, text := range map[string]string{"job get old/resend": "C-7", "job get new/resend": "C-7", "job export": "literal_stdin", "maintenance status": "campaign"} {
		old := must(t, released, s, line+" -o json")
		if !strings.Contains(old.out, text) {
			t.Errorf("belfry %s does not show %s: %s", line, text, old.out)
		}
		for _, what := range lacks("$", old.json(t), must(t, current, s, line+" -o json").json(t), true) {
			t.Errorf("belfry %s: %s", line, what)
		}
	}

	startServing(t, released, s, "old", "--queues", "old")
	startServing(t, current, s, "new", "--queues", "new")
	want := map[string]int{"old/resend": 1, "old/literal": 1, "exec~old-free": 1, "new/resend": 1, "new/literal": 1, "exec~new-free": 1}
	x.expect(want)
	for queue, bin := range writers {
		x.do(bin, "groups clear "+queue+" --hold")
		want["exec~"+queue+"-held"] = 1
	}
	x.expect(want)
}

// TestRelease_MixedRoster runs tasks on a fleet that is large enough to share its sessions through
// the roster. Each version in turn writes the roster before pods of the other version join.
func TestRelease_MixedRoster(t *testing.T) {
	t.Parallel()
	released, current := proctest.BuildReleased(t, proctest.FifthRelease), proctest.BuildBelfry(t)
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
