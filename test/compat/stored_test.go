package compat_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// storedJobs lists the commands that the release runs before the current version opens its store.
const storedJobs = `
job add often --every 1s --keep 50 --handler log --payload {"message":"zwölf"} --label team=a
job add fails --every 1s --retry-max 1 --retry-delay 100ms --recover rerun -- sh -c "echo broken >&2; exit 3"
job add later --at +240h --handler log --timeout 5s
job add nightly --cron "30 2 * * MON-FRI" --tz Europe/Paris --misfire all --misfire-limit 7 --overlap queue --handler log
job add paused --every 1s --handler log
job pause paused
`

// These definitions use a schedule that version 0.1.0 accepted and that is rejected for new jobs.
const (
	lapsed     = `job add z --cron "0 12 * * ? *" --tz UTC --handler log`
	lapsedFile = `jobs: [{id: z, schedule: "cron 0 12 * * ? * UTC", handler: log}]`
)

// testStored checks that the current version reads the same jobs, history and live runs that the
// release stored.
func testStored(t *testing.T, s store, released, current string) {
	x := newScenario(t, s)
	pod := func(bin string, args ...string) *proctest.Pod {
		return proctest.StartPod(t, bin, "pod", append([]string{"--backend", s.pod(0)}, args...)...)
	}
	// A pod that serves an unused queue runs no jobs but keeps a Raft store available.
	still := func(bin string) *proctest.Pod { return pod(bin, "--queues", "none") }
	jobs := func(bin string) any { return must(t, bin, s, "job list -o json").json(t) }

	p := pod(released)
	waitfor.Condition(t, "the released pod serves", func() bool { return len(list(t, released, s, "pods")) == 1 })
	x.do(released, storedJobs)
	for _, line := range []string{"job add long --at +1s --recover rerun -- sh " + x.dir + "/program hold", "job add soon --at +1s --handler log"} {
		// Older releases reject the job if the second has passed before they store it.
		waitfor.Condition(t, line+" succeeds", func() bool { return call(t, released, x.dir, s.client, line).code == 0 })
	}
	waitfor.Condition(t, "the jobs have a history, and one runs", func() bool {
		return countField(t, s, released, "long", "pending") == 1 && countField(t, s, released, "fails", "recent") > 2 && countField(t, s, released, "soon", "recent") == 1
	})
	p.Kill()

	p = still(released)
	waitfor.Condition(t, "the released pod is there again", func() bool { return len(list(t, released, s, "pods")) > 0 })
	must(t, released, s, "job pause often")
	must(t, released, s, "job pause fails")
	before := jobs(released)
	p.Kill()

	p = still(current)
	waitfor.Condition(t, "the current pod has joined", func() bool { return len(list(t, current, s, "pods")) > 0 })
	for _, what := range lacks("$", before, jobs(current), true, "next") {
		if !s.forgets(what) {
			t.Errorf("read by the current version: %s", what)
		}
	}
	p.Kill()
}

// testLapsedSchedule checks that a job file with an existing job can still be imported, even if the
// job's schedule is rejected for new jobs.
func testLapsedSchedule(t *testing.T, released, current string) {
	s := redisStore(t)
	startServing(t, released, s, "pod")
	must(t, released, s, lapsed)
	file := filepath.Join(t.TempDir(), "jobs.yaml")
	write(t, file, lapsedFile)
	if a := must(t, current, s, "job import "+file); !strings.Contains(a.out, "same") {
		t.Errorf("the import did not report the job as unchanged: %s%s", a.out, a.errors)
	}
}
