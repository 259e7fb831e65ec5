package notify

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

const graceChecks = int(joinGracePeriod / checkInterval)

// joinRig stores the join "report", which requires the jobs "a" and "b".
func joinRig(t *testing.T, window time.Duration) *rig {
	t.Helper()
	r := newRig(t, Receiver{URL: "http://all"})
	r.startFlaky()
	report := core.Job{ID: "report", Handler: "flaky", Schedule: core.Manual(), Requires: []string{"a", "b"}, RequiresWithin: window}
	r.must(r.s.Put(t.Context(), report))
	return r
}

func (r *rig) putUpstream(id string, schedule core.Schedule, links ...string) {
	r.t.Helper()
	r.must(r.s.Put(r.t.Context(), core.Job{ID: id, Handler: "flaky", Schedule: schedule, OnSuccess: links}))
}

func TestJoinUnderConstructionIsReportedOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := joinRig(t, 0)
		r.wantChecks(graceChecks / 2)
		r.putUpstream("a", core.Every(time.Minute), "report")
		r.wantChecks(graceChecks / 2)
		r.wantChecks(2, "report blocked")
		r.putUpstream("b", core.Manual())
		r.wantChecks(2)
		r.putUpstream("b", core.Manual(), "report")
		r.wantChecks(graceChecks+2, "report recovered") // the join is part-way, which is normal
	})
}

// TestHeavy_RepeatedlyMissedWindowDoesNotFlap uses an upstream job whose every success opens a new window.
func TestHeavy_RepeatedlyMissedWindowDoesNotFlap(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := joinRig(t, time.Minute)
		r.putUpstream("a", core.Cron("1-59/8 * * * *", "UTC"), "report")
		r.putUpstream("b", core.Cron("21 * * * *", "UTC"), "report")
		r.wantChecks(int(26*time.Minute/checkInterval), "report blocked")
		r.putUpstream("b", core.Cron("49 * * * *", "UTC"), "report")
		r.wantChecks(int(30*time.Minute/checkInterval), "report recovered")
	})
}

func TestBlockedJoinDuringMaintenance(t *testing.T) {
	t.Parallel()
	now := time.Now()
	jobs := []core.JobStatus{{ID: "report", Join: &jobtype.JoinStatus{Missing: []string{"gone"}}}}
	for name, c := range map[string]struct {
		admin.Survey

		notices int
	}{
		"normal":    {admin.Survey{}, 1},
		"hold":      {admin.Survey{Maintenance: &admin.Maintenance{Holds: []admintype.Hold{{Since: now}}}}, 0},
		"migration": {admin.Survey{Migration: &admintype.Migration{}}, 0},
	} {
		x := snapshotOf(&c.Survey)
		x.Jobs = jobs
		x.Required = map[string]*core.JobStatus{"gone": nil}
		x.Now = now
		var m state
		m.evaluate(x)
		x.Now = now.Add(joinGracePeriod)
		notices := m.evaluate(x)
		if len(notices) != c.notices || len(notices) > 0 && notices[0].line() != "report is blocked: waiting for gone (does not exist)" {
			t.Errorf("%s: got %+v", name, notices)
		}
	}
}

func TestCycleOfJoinsIsReported(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"})
		r.startFlaky()
		for id, other := range map[string][]string{"c1": {"c2"}, "c2": {"c1"}} {
			r.must(r.s.Put(t.Context(), core.Job{ID: id, Handler: "flaky", Schedule: core.Manual(), Requires: other, OnSuccess: other}))
		}
		r.wantChecks(graceChecks+2, "c1 blocked", "c2 blocked")
		r.putUpstream("start", core.Manual(), "c1")
		r.wantChecks(graceChecks+2, "c1 recovered", "c2 recovered")
	})
}
