package web

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// wantMetrics checks that /metrics has the given lines.
func (b *fixture) wantMetrics(lines ...string) {
	b.t.Helper()
	text := b.send("GET", "/metrics", "").Body.String()
	for _, line := range lines {
		if !strings.Contains(text, "\n"+line+"\n") {
			b.t.Errorf("the metrics lack %q", line)
		}
	}
}

func TestOverdueTasksRaiseAnAlert(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.enqueue(3, core.Task{Handler: "missing"})
		b.enqueue(2, core.Task{Handler: "work"})
		b.enqueue(2, core.Task{Handler: "slow", Group: "one", GroupLimit: 1})
		b.enqueue(1, core.Task{Handler: "missing", At: time.Now().Add(time.Hour)})
		time.Sleep(4 * time.Second)
		b.want(http.StatusOK, `"needs":[]`, "GET", "overview", "")
		b.wantMetrics("belfry_overdue_tasks 0")
		time.Sleep(time.Minute)
		b.want(http.StatusOK, `"title":"3 tasks are unserved","detail":"no live pod on the queue default has the handler missing"`, "GET", "overview", "")
		b.wantMetrics("belfry_overdue_tasks 3")
	})
}

func TestOverdueTasksWithASuitablePod(t *testing.T) {
	t.Parallel()
	now := time.Now()
	x := &admin.Survey{
		Now: now, Pods: []core.Pod{{Beat: now, Slots: 1, Queues: []string{core.DefaultQueue}, Handlers: []string{"work"}}},
		OverdueTasks: []admin.OverdueTasks{{Oldest: core.JobStatus{Job: hourly("work~a", "work"), Next: now.Add(-time.Minute - time.Second)}, Count: 1, Since: now.Add(-time.Minute - time.Second)}},
	}
	if got := alertsOf(health.NewCluster(x).Problems()); len(got) != 1 || got[0].Title != "At least 1 task is stalled" || got[0].Severity != health.Severe {
		t.Errorf("alerts: %+v", got)
	}
}
