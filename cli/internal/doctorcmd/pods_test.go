package doctorcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// TestDoctorReportsPodStatesAndOverdueJobs checks the findings for full, silent and draining pods,
// and for overdue jobs.
func TestDoctorReportsPodStatesAndOverdueJobs(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	pod := core.Pod{Name: "p", Session: "s", Queues: []string{"default"}, Handlers: []string{"work"}, Running: 4, Stuck: 2, Slots: 4, Beat: now}
	late := core.JobStatus{Job: core.Job{ID: "late", Handler: "work"}, Next: now.Add(-time.Minute)}
	busy := core.JobStatus{Job: core.Job{ID: "busy", Handler: "work"}, Next: now.Add(-time.Minute), Pending: []core.RunStatus{{}}}
	if by := overdue(&late, now); by != time.Minute {
		t.Errorf("overdue by %v", by)
	}
	if by := overdue(&busy, now); by != 0 {
		t.Errorf("a job that waits for its own run is overdue by %v", by)
	}
	d := &diagnosis{Time: now}
	gone := pod
	gone.Beat = now.Add(-time.Hour)
	leaving := pod
	leaving.Draining = true
	d.checkPods([]core.Pod{pod, gone, leaving})
	d.reportOverdue(map[string]time.Duration{"late": time.Minute, "later": time.Hour})
	var text strings.Builder
	d.table(&text)
	for _, want := range []string{"ignore their cancellation and hold 2 workers", "it is full: all 4 workers are busy", "it has been silent for 1h0m0s: it has crashed", "it is draining", "2 jobs are overdue although suitable pods are running: later for 1h0m0s, late for 1m0s"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is not in\n%s", want, text.String())
		}
	}
	if problem := health.UnservedJob([]core.Pod{gone}, &late.Job, now).Cause; !strings.Contains(problem, "no pod is alive") {
		t.Errorf("a silent pod counts as serving: %q", problem)
	}
}
