package health

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestJoinWithoutAWindowIsANotice(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change   func(join, b *core.JobStatus)
		reported bool
	}{
		"one success has arrived": {func(_, _ *core.JobStatus) {}, true},
		"no success has arrived":  {func(join, _ *core.JobStatus) { join.Join = &jobtype.JoinStatus{Missing: join.Requires} }, true},
		"with a window":           {func(join, _ *core.JobStatus) { join.RequiresWithin = 2 * time.Hour }, false},
		"paused join":             {func(join, _ *core.JobStatus) { join.Paused = &core.Paused{} }, false},
		"more frequent upstream":  {func(_, b *core.JobStatus) { b.Schedule = core.Every(time.Hour) }, false},
		"manual upstream":         {func(_, b *core.JobStatus) { b.Schedule = core.Manual() }, false},
		"deleted upstream":        {func(_, b *core.JobStatus) { b.Deleted = true }, false},
		"upstream out of scope":   {func(_, b *core.JobStatus) { b.ID = "other" }, false},
	} {
		join := partWayJoin()
		a := core.JobStatus{ID: "a", Schedule: core.Cron("0 2 * * *", "UTC"), OnSuccess: []string{"report"}}
		b := core.JobStatus{ID: "b", Schedule: core.Cron("30 3 * * *", "UTC"), OnSuccess: []string{"report"}}
		c.change(join, &b)
		cluster := NewCluster(&admin.Survey{Now: joinNow(), Jobs: []core.JobStatus{a, b, *join}})
		if err := cluster.ReadJoins(t.Context(), &fakeReader{errs: map[string]error{"b": core.ErrForbidden}}, 1); err != nil {
			t.Fatal(err)
		}

		reported := false
		for _, p := range cluster.JobProblems(join) {
			if p.Kind != JobSetting {
				continue
			}
			reported = true
			if p.Severity != Notice || !strings.Contains(p.Cause, "one failure of a or b") || !strings.Contains(p.Remedy.String(), "belfry job update report --requires-within") {
				t.Errorf("%s: got %+v", name, p)
			}
		}
		if reported != c.reported {
			t.Errorf("%s: reported is %v, want %v", name, reported, c.reported)
		}
	}
}
