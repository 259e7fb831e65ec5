package compat_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// literalPayload returns a payload that needs a listed feature. It runs the scenario's program only
// if the input arrives unchanged.
func (x *scenario) literalPayload() core.Payload {
	script := `[ "$(cat)" = '${text}' ] && sh "$0"`
	return core.JSON(map[string]any{"argv": []string{"sh", "-c", script, filepath.Join(x.dir, "program")}, "literal_stdin": "${text}"})
}

// watch returns a function that checks that nothing has written the jobs' records in the meantime.
func (x *scenario) watch(ids ...string) func() {
	before := x.versions(ids)
	return func() {
		x.t.Helper()
		if after := x.versions(ids); !maps.Equal(before, after) {
			x.t.Errorf("the jobs were modified: their versions were %v, and are %v", before, after)
		}
	}
}

// testUnknownFeature checks that the release neither runs nor modifies work that needs a listed
// feature, and that the current version names the feature.
func testUnknownFeature(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	s := x.scheduler()
	job := core.Job{ID: "literal", Handler: "exec", Payload: x.literalPayload(), Schedule: core.Every(100 * time.Millisecond), MaxRuns: 1}
	job.Misfire.After = time.Hour // on a slow machine, the second put would otherwise record misfires
	everywhere := job
	everywhere.ID, everywhere.EveryPod = "everywhere", "all"
	steady := job // needs a feature for a value of a field that the release knows
	steady.ID, steady.Payload = "steady", x.programJob("", core.Manual()).Payload
	steady.Retry = core.Retry{Max: 1, Jitter: -1}
	x.check(s.Put(t.Context(), job, everywhere, steady))
	_, err := s.Enqueue(t.Context(), core.Task{ID: "literal", Handler: "exec", Payload: job.Payload})
	x.check(err)
	ids := []string{"literal", "everywhere", "steady", "exec~literal"}
	expectUnmodified := x.watch(ids...)

	startServing(t, released, x.s, "old")
	x.do(released, "job add plain --every 300ms --max-runs 4 -- sh DIR/program")
	want := map[string]int{"plain": 4}
	x.expect(want)
	x.expectListed(released, "literal")
	x.expectExportRejected(released, current)
	x.check(s.Put(t.Context(), job))
	expectUnmodified()
	for _, line := range []string{"job get literal", "queues", "doctor"} {
		if r := call(t, current, x.dir, x.s.client, line); !strings.Contains(r.out+r.errors, "lack the feature literal-stdin") {
			t.Errorf("the feature is not named: %+v", r)
		}
	}

	startServing(t, current, x.s, "new")
	for _, id := range ids {
		want[id] = 1
	}
	x.expect(want)
	x.pending(current, 0, ids...)
	if n := countField(t, x.s, current, "exec~literal", "recent"); n != 1 {
		t.Errorf("the task has %d outcomes", n)
	}
	x.do(released, "job delete literal")
}

// testUnknownFeatureInLanes checks that such tasks hold back only the ordered tasks behind them.
func testUnknownFeatureInLanes(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	s, want := x.scheduler(), map[string]int{}
	enqueue := func(id, group string, payload core.Payload) {
		e, err := s.Enqueue(t.Context(), core.Task{ID: id, Handler: "exec", Payload: payload, Group: group, Ordered: group == "hooks"})
		x.check(err)
		want[e.Job] = 1
	}
	plain, literal := x.programJob("", core.Manual()).Payload, x.literalPayload()
	for i := range 20 {
		enqueue(fmt.Sprint("backlog", i), "", literal)
		enqueue(fmt.Sprint("grouped", i), "db", literal)
	}
	enqueue("plain", "", plain)
	enqueue("grouped", "db", plain)
	enqueue("one", "hooks", plain)
	enqueue("two", "hooks", literal)
	enqueue("three", "hooks", plain)
	expectUnmodified := x.watch("exec~backlog0", "exec~grouped0", "exec~two")

	x.do(current, "upgrade undo")
	startServing(t, released, x.s, "old")
	x.do(released, "job add clock --every 300ms --max-runs 4 -- sh DIR/program")
	want["clock"] = 4
	x.expect(map[string]int{"clock": 4, "exec~plain": 1, "exec~grouped": 1, "exec~one": 1})
	for _, id := range []string{"exec~backlog0", "exec~two"} {
		if r := call(t, released, x.dir, x.s.client, "job update "+id+" --keep 3"); r.code == 0 || !strings.Contains(r.errors, "literal-stdin") {
			t.Errorf("the release did not refuse the edit with the feature's name: %+v", r)
		}
	}
	expectUnmodified()

	call(t, released, x.dir, x.s.client, "task reschedule exec~grouped1 --at +1s") // the task must run whether or not this is refused
	startServing(t, current, x.s, "new")
	x.expect(want)
	x.expectOrder("exec~one", "exec~two", "exec~three")
}

// testUnlistedFeature checks a job that the release has stored without knowing its feature. The
// release must fail it instead of dropping the input, and a current import must add the list.
func testUnlistedFeature(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	write(t, filepath.Join(x.dir, "jobs.yaml"), `{id: literal, schedule: manual, handler: exec, payload: {argv: [cat], literal_stdin: text}}`)
	startServing(t, released, x.s, "old")
	x.do(released, "job import DIR/jobs.yaml\njob run literal")
	x.pending(released, 0, "literal")
	if out := must(t, current, x.s, "runs literal -o json").out; !strings.Contains(out, "payload.literal_stdin") {
		t.Errorf("the run did not fail because of the field: %s", out)
	}
	x.do(current, "job import DIR/jobs.yaml")
	if problem := fmt.Sprint(x.field(released, "job get literal", "problem")); !strings.Contains(problem, "needs literal-stdin") {
		t.Errorf("the release reports the problem %q", problem)
	}
}
