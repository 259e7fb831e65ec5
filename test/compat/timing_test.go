package compat_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// timingJobs are the IDs of the jobs that putTimingJobs stores.
var timingJobs = []string{"union", "poll", "report"}

// programJob returns a job that runs the scenario's program.
func (x *scenario) programJob(id string, schedule core.Schedule) core.Job {
	payload, err := json.Marshal(map[string]any{"argv": []string{"sh", filepath.Join(x.dir, "program")}})
	x.check(err)
	return core.Job{ID: id, Handler: "exec", Payload: core.Bytes(payload), Schedule: schedule}
}

// joinJob returns a job that requires the jobs "orders" and "stock".
func (x *scenario) joinJob() core.Job {
	job := x.programJob("report", core.Manual())
	job.Requires = []string{"orders", "stock"}
	return job
}

// putTimingJobs stores a union, an "after completion" job and a join. Each is due at once, and runs
// only once.
func (x *scenario) putTimingJobs() {
	x.t.Helper()
	union := x.programJob("union", core.Union(core.Every(100*time.Millisecond), core.Cron("0 3 * * *", "Asia/Tokyo")))
	union.MaxRuns = 1
	s := x.scheduler()
	x.check(s.Put(x.t.Context(), union, x.programJob("poll", core.AfterCompletion(time.Hour)), x.joinJob()))
	_, err := s.RunNow(x.t.Context(), "report")
	x.check(err)
}

// versions returns the version of each job's record, which every write changes.
func (x *scenario) versions(ids []string) map[string]uint64 {
	x.t.Helper()
	store := x.open()
	versions := map[string]uint64{}
	for _, id := range ids {
		recs, err := store.Get(x.t.Context(), core.GetQuery{Keys: []string{"job/" + id}})
		x.check(err)
		versions[id] = recs[0].Version
	}
	return versions
}

// expectInTable checks that the binary's job table has a row for each of the jobs.
func (x *scenario) expectInTable(bin string, ids ...string) {
	x.t.Helper()
	table := must(x.t, bin, x.s, "job list").out
	for _, id := range ids {
		if !strings.Contains(table, "\n"+id+" ") {
			x.t.Errorf("job %s is missing from\n%s", id, table)
		}
	}
}

// expectExportRejected checks that the release's export, which has placeholder schedules, cannot be
// imported.
func (x *scenario) expectExportRejected(released, current string) {
	x.t.Helper()
	file := filepath.Join(x.dir, "exported.yaml")
	x.check(os.WriteFile(file, []byte(call(x.t, released, x.dir, x.s.client, "job export").out), 0o600))
	if result := call(x.t, current, x.dir, x.s.client, "job import "+file); result.code == 0 {
		x.t.Errorf("the release's export was imported: %s", result.out)
	}
}

// testUnknownTiming checks that a pod of the release neither runs nor modifies a union, an "after
// completion" job or a join. The release's commands must still list and delete those jobs.
func testUnknownTiming(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	x.putTimingJobs()
	expectUnmodified := x.watch(timingJobs...)

	// The plain job is due after the others, so its runs show that the pod has read them all.
	startServing(t, released, x.s, "old")
	x.do(released, "job add plain --every 300ms --max-runs 4 -- sh DIR/program")
	want := map[string]int{"plain": 4}
	x.expect(want)
	x.expectExportRejected(released, current)
	expectUnmodified()
	x.expectInTable(released, "plain", "union", "poll", "report")
	x.expectListed(released, timingJobs...)

	startServing(t, current, x.s, "new")
	for _, id := range timingJobs {
		want[id] = 1
	}
	x.expect(want)
	x.pending(current, 0, timingJobs...)
	for _, id := range timingJobs {
		x.do(released, "job delete "+id)
	}
	if jobs := list(t, current, x.s, "job list"); len(jobs) != 1 {
		t.Errorf("the jobs after the release has deleted all but one: %v", jobs)
	}
}

// testRemoteTiming checks that the release's CLI lists, pauses and deletes such jobs through a
// current server, and cannot remove a join's fields by editing the job.
func testRemoteTiming(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	x.putTimingJobs()
	token := x.field(current, "token create ops --role admin", "secret").(string)
	remote := x.on(serve(t, current, x.s, "server", token))
	remote.expectInTable(released, timingJobs...)

	edit := call(t, released, x.dir, remote.s.client, "job update report --keep 5")
	if requires := countField(t, x.s, current, "report", "requires"); edit.code == 0 || requires != 2 {
		t.Errorf("the join requires %d jobs after this edit: %+v", requires, edit)
	}
	remote.do(released, "job pause poll\njob resume poll\njob delete union")
	if jobs := list(t, current, x.s, "job list"); len(jobs) != 2 {
		t.Errorf("the jobs after the release has deleted one of three: %v", jobs)
	}
}

// testResumedTiming checks that such jobs follow their real schedules after version 0.1.0, which sees
// a placeholder schedule, has paused and resumed them.
func testResumedTiming(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	s := x.scheduler()
	const interval = 1500 * time.Millisecond
	offset := time.UnixMilli(250) // no fire time of the union is also one of the placeholder
	union := x.programJob("union", core.Union(core.Every(interval).From(offset), core.Every(2*interval).From(offset)))
	union.MaxRuns = 2
	poll := x.programJob("poll", core.AfterCompletion(interval))
	poll.MaxRuns = 2
	x.check(s.Put(t.Context(), union, poll, x.joinJob()))
	for _, id := range timingJobs {
		x.do(released, "job pause "+id+"\njob resume "+id)
	}

	startServing(t, current, x.s, "new")
	x.do(released, "job run report")
	x.expect(map[string]int{"union": 2, "poll": 2, "report": 1})
	x.pending(current, 0, timingJobs...)
	for _, id := range []string{"union", "poll"} {
		job, err := s.Job(t.Context(), id)
		x.check(err)
		runs := slices.DeleteFunc(job.Recent, func(o core.Outcome) bool { return o.Kind != core.Succeeded })
		if len(runs) != 2 || runs[0].Fire.Sub(runs[1].Fire).Abs() < interval {
			t.Fatalf("job %s has not followed its schedule: %+v", id, runs)
		}
		if id == "union" && (runs[0].Fire.Nanosecond() == 0 || runs[1].Fire.Nanosecond() == 0) {
			t.Errorf("the union has run at a fire time of the placeholder: %+v", runs)
		}
	}
}
