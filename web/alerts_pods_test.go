package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
)

// TestPodAlertsAreGrouped checks that pods with the same problem share one alert.
func TestPodAlertsAreGrouped(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
	x := health.NewCluster(&admin.Survey{Now: now})
	for i := range 9 {
		x.Pods = append(x.Pods, core.Pod{Name: fmt.Sprintf("p%d", i), Session: fmt.Sprint(i), Beat: now.Add(-time.Minute), Slots: 4})
	}
	x.Pods = append(x.Pods, core.Pod{Name: "busy", Session: "busy", Beat: now, Slots: 4, Running: 4})
	list := alertsOf(x.Problems())
	if len(list) != 2 || list[0].Title != "9 pods stopped sending heartbeats" || !strings.HasSuffix(list[0].Detail, "Affected pods: p0, p1, p2, p3, p4, 4 more.") || list[0].Severity != health.Notice {
		t.Errorf("needs: %+v", list)
	}
	if list[1].Title != "Pod busy is full" || list[1].Detail != "all 4 workers are busy." {
		t.Errorf("of one: %+v", list[1])
	}
	x.Jobs = []core.JobStatus{{ID: "a", Pending: []core.RunStatus{{Session: "3"}}}}
	if n := alertsOf(x.ClusterProblems())[0]; n.Severity != health.Severe || n.Count != 1 || !strings.Contains(n.Detail, "stuck") {
		t.Errorf("with a run: %+v", n)
	}
}
