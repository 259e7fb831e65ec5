package compat_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// lateTarget is the lateness that a rolling restart should not exceed on an idle machine.
const lateTarget = 2 * time.Second

// A workload is a cluster whose pods run jobs with the "record" handler and share an execution log.
type workload struct {
	t       *testing.T
	s       store
	current string // the binary that inspects the cluster
	log     string // directory of the execution log
	pods    []*proctest.Pod
}

// startWorkload starts one pod for each binary, and waits until all of them run jobs. The first pod
// stores the jobs. They fire for longer than the test runs, so that pod can be replaced like any other.
func startWorkload(t *testing.T, s store, current, jobs string, bins ...string) *workload {
	t.Helper()
	dir := t.TempDir()
	w, file := &workload{t: t, s: s, current: current, log: filepath.Join(dir, "evidence")}, filepath.Join(dir, "jobs.yaml")
	write(t, file, jobs)
	w.pods = append(w.pods, w.start(bins[0], 0, "first", "--jobs-file", file, "--for", "1h"))
	for index := 1; index < len(bins); index++ {
		w.pods = append(w.pods, w.start(bins[index], index, "first"))
	}
	for _, p := range w.pods {
		w.awaitRun(p)
	}
	return w
}

// start starts a pod. Its session TTL is so long that load cannot cause a lost run.
func (w *workload) start(bin string, index int, name string, args ...string) *proctest.Pod {
	w.t.Helper()
	limit := waitfor.Limit.String()
	args = append([]string{"--backend", w.s.pod(index), "--evidence", w.log, "--wait", limit, "--session-ttl", limit, "--queues", "default,held"}, args...)
	return proctest.StartPod(w.t, bin, fmt.Sprintf("%s-%d", name, index), args...)
}

// replace restarts a pod with another binary and name, as in a rolling upgrade.
func (w *workload) replace(index int, bin, name string) {
	w.t.Helper()
	waitfor.Condition(w.t, "the cluster can tolerate stopping "+w.pods[index].Name, w.allMembersUp)
	stop(w.pods[index])
	w.pods[index] = w.start(bin, index, name)
	w.awaitRun(w.pods[index])
}

// awaitRun waits until a pod has logged an execution.
func (w *workload) awaitRun(p *proctest.Pod) {
	w.t.Helper()
	waitfor.Condition(w.t, p.Name+" runs jobs", func() bool {
		files, err := filepath.Glob(filepath.Join(w.log, p.Name+"*.jsonl"))
		if err != nil {
			w.t.Fatal(err)
		}
		return slices.ContainsFunc(files, func(name string) bool {
			info, err := os.Stat(name)
			return err == nil && info.Size() > 0
		})
	})
}

// allMembersUp reports whether every Raft member responds, which docs/operations/raft.md requires
// before the next member is stopped. It returns true for other backends.
func (w *workload) allMembersUp() bool {
	if w.s.kind != "raft" {
		return true
	}
	a := call(w.t, w.current, w.log, w.s.client, "raft members -o json")
	if a.code != 0 {
		return false
	}
	members, ok := a.json(w.t).(map[string]any)
	return ok && members["voters"] == members["answering"] && !strings.Contains(a.out, `"silent"`)
}

// stop shuts all pods down. It leaves Raft members running, because the last members would have no
// quorum to record their final outcomes.
func (w *workload) stop() {
	if w.s.kind == "raft" {
		return
	}
	for _, p := range w.pods {
		stop(p)
	}
}

// verify waits until every past fire time has run, however late. It then checks the execution log
// with each binary, and reports the lateness as a figure. Pods stop gracefully and the jobs run late
// fire times, so a lost or skipped run fails the test unless queueWasFull explains it.
func (w *workload) verify(bins ...string) {
	w.t.Helper()
	cutoff := time.Now()
	var log *evidence.Evidence
	var report evidence.Report
	waitfor.Success(w.t, "every past fire time has run", func() (err error) {
		now := time.Now()
		if log, err = evidence.Read(w.log); err != nil {
			return err
		}
		report = evidence.Check(log, now, &evidence.Options{Settle: max(now.Sub(cutoff), time.Nanosecond)})
		if missing := report.Found(evidence.CheckMissing, evidence.CheckNothing); len(missing) > 0 {
			return fmt.Errorf("%d are missing, such as %+v", len(missing), missing[0])
		}
		return nil
	})
	for _, a := range report.Accounted {
		if !queueWasFull(a, log) {
			w.t.Errorf("a fire time was not executed: %+v", a)
		}
	}
	for _, bin := range bins {
		a := call(w.t, bin, w.log, "", "analyze . --settle 1ms -o json")
		var analysis struct {
			Executions int                  `json:"executions"`
			Violations []evidence.Violation `json:"violations"`
		}
		if err := json.Unmarshal([]byte(a.out), &analysis); err != nil || analysis.Executions < report.Executions {
			w.t.Fatalf("belfry analyze has not read all %d executions: %v\n%s%s", report.Executions, err, a.out, a.errors)
		}
		for _, v := range analysis.Violations {
			if !outsideWindow(v, log.Runs[0], cutoff) {
				w.t.Errorf("belfry analyze: %+v", v)
			}
		}
	}
	timing.Report(w.t, "latest start after a fire time", report.Lateness.Max, lateTarget)
	timing.Reportf(w.t, "%d executions, and %d fire times skipped as overlaps", report.Executions, len(report.Accounted))
}

// queueWasFull reports whether a fire time was skipped as an overlap while an earlier run of the job
// had yet to start. The "queue" policy lets only one run wait, so a busy machine can cause this.
func queueWasFull(a evidence.Account, log *evidence.Evidence) bool {
	return a.Outcome == "skipped-overlap" && slices.ContainsFunc(log.Executions, func(r evidence.Record) bool {
		return r.Job == a.Job && r.Fire.Before(a.Fire) && !r.Start.Before(a.Fire)
	})
}

// outsideWindow reports whether a violation only shows that the workload has no sharp start and end.
// Fire times after the cutoff may not have run yet. A slow first pod omits from its plan the fire
// times that other pods claimed while it was storing the jobs.
func outsideWindow(v evidence.Violation, run evidence.Run, cutoff time.Time) bool {
	switch v.Check {
	case evidence.CheckMissing:
		return !v.Fire.Before(cutoff)
	case evidence.CheckUnexpected, evidence.CheckNear:
		onSchedule := v.Fire.After(run.Started) && v.Fire.Truncate(500*time.Millisecond).Equal(v.Fire)
		return onSchedule && slices.ContainsFunc(run.Jobs, func(j evidence.Job) bool { return j.Job == v.Job && v.Fire.Before(j.From) })
	default:
		return false
	}
}

// expectBalanced checks the counts of every job, as the binary reports them.
func (w *workload) expectBalanced(bin string, jobs int) {
	w.t.Helper()
	all := list(w.t, bin, w.s, "job list")
	if len(all) != jobs {
		w.t.Errorf("%d jobs are listed, not %d", len(all), jobs)
	}
	for _, job := range all {
		checkBalanced(w.t, job)
	}
}

// checkBalanced checks that each fire time of a job is either pending or has exactly one outcome.
func checkBalanced(t *testing.T, job map[string]any) {
	t.Helper()
	counts, ok := job["counts"].(map[string]any)
	if !ok {
		t.Errorf("job %v has no counts: %v", job["id"], job)
		return
	}
	fires, sum := 0.0, 0.0
	for name, v := range counts {
		n, _ := v.(float64)
		if name == "fires" {
			fires = n
		} else {
			sum += n
		}
	}
	if fires != sum || fires == 0 {
		t.Errorf("job %v: %v fire times and %v outcomes: %v", job["id"], fires, sum, counts)
	}
}
