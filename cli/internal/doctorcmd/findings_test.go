package doctorcmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/health"
)

// TestDoctorReportsPodStatesAndOverdueJobs checks the findings for full, silent and draining pods,
// and for overdue jobs.
func TestDoctorReportsPodStatesAndOverdueJobs(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	pod := core.Pod{Name: "p", Session: "s", Queues: []string{"default"}, Handlers: []string{"work"}, Running: 4, Stuck: 2, Slots: 4, Beat: now}
	late := core.JobStatus{ID: "late", Handler: "work", Next: now.Add(-time.Minute)}
	busy := core.JobStatus{ID: "busy", Handler: "work", Next: now.Add(-time.Minute), Pending: []core.RunStatus{{}}}
	later := late
	later.ID, later.Next = "later", now.Add(-time.Hour)
	d := &diagnosis{Time: now}
	gone := pod
	gone.Beat = now.Add(-time.Hour)
	leaving := pod
	leaving.Draining = true
	d.report(health.NewCluster(&admin.Survey{Now: now, Pods: []core.Pod{pod, gone, leaving}, Jobs: []core.JobStatus{busy, late, later}}).Problems())
	var text strings.Builder
	d.table(&text)
	for _, want := range []string{"ignore their cancellation and hold 2 workers", "pod p (s): all 4 workers are busy", "it has been silent for 1h0m0s: it has crashed", "it is shutting down", "2 jobs are overdue: a suitable pod is running, but no pod has claimed the trigger: late, later\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is not in\n%s", want, text.String())
		}
	}
	if problem := health.UnservedJob([]core.Pod{gone}, &late.Job, now).Cause; !strings.Contains(problem, "no pod is alive") {
		t.Errorf("a silent pod counts as serving: %q", problem)
	}
}

func TestDoctorReportsBlockedJoins(t *testing.T) {
	t.Parallel()
	cluster := health.NewCluster(&admin.Survey{})
	cluster.Required = health.KnownJobs{}
	for i := range 12 {
		missing := fmt.Sprint("gone", i)
		cluster.Required[missing] = nil
		cluster.Jobs = append(cluster.Jobs, core.JobStatus{ID: fmt.Sprint("j", i), Join: &jobtype.JoinStatus{Missing: []string{missing}}})
	}

	var d diagnosis
	if d.report(cluster.Problems()); len(d.Findings) != 11 || !slices.Equal(d.Findings[0].Jobs, []string{"j10", "j11"}) {
		t.Fatalf("want ten findings and one for the rest, got %+v", d.Findings)
	}
	if f := d.Findings[1]; f.Problem != "j0 is blocked by an upstream job: waiting for gone0 (does not exist)" || !strings.Contains(f.Remedy, "--on-success j0") {
		t.Errorf("%+v", f)
	}

	cluster.Migrating = true
	if found := cluster.Problems(); len(found) > 0 {
		t.Errorf("during a migration: %+v", found)
	}
}
