package runscmd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/why"
)

// A whyScene is a pod in virtual time, which starts at 2000-01-01T00:00:00Z. The job "bad" fails,
// and "poll" takes two minutes.
type whyScene struct {
	t      *testing.T
	s      *core.Scheduler
	access admin.Access
}

func startWhyScene(t *testing.T) (x *whyScene, stop func()) {
	t.Helper()
	s, stop := clitest.StartPod(t, memory.New(), "p", func(ctx context.Context, run core.Run) error {
		switch run.Job {
		case "poll":
			return sleepFor(ctx, 2*time.Minute)
		case "bad":
			return errors.New("no luck")
		}
		return nil
	})
	return &whyScene{t: t, s: s, access: admin.Access{{Role: admintype.RoleViewer}}}, stop
}

func (x *whyScene) put(jobs ...core.Job) {
	x.t.Helper()
	for i := range jobs {
		jobs[i].Handler = "work"
	}
	if err := x.s.Put(x.t.Context(), jobs...); err != nil {
		x.t.Fatal(err)
	}
}

// want checks the explanation of JOB or JOB@TIME. A text that starts with "!" must not appear.
func (x *whyScene) want(ask, verdict string, texts ...string) {
	x.t.Helper()
	ctx := admin.WithAccess(x.t.Context(), x.access)
	facts, err := why.Gather(ctx, admin.New(x.s), explain.ResolveRun(ctx, x.s, ask))
	if err != nil {
		x.t.Fatal(err)
	}
	e := facts.Explain()
	got := e.Title() + ": " + e.Verdict + "\n" + chainText(e)
	x.t.Log(got)
	if e.Verdict != verdict {
		x.t.Errorf("%s: want the verdict %q", ask, verdict)
	}
	for _, text := range texts {
		if text, unwanted := strings.CutPrefix(text, "!"); strings.Contains(got, text) == unwanted {
			x.t.Errorf("%s: the presence of %q is %v", ask, text, unwanted)
		}
	}
}

func TestWhyJoin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		report := []string{"report"}
		x.put(core.Job{ID: "report", Schedule: core.Manual(), Requires: []string{"a", "b"}, RequiresWithin: 5 * time.Minute},
			core.Job{ID: "a", Schedule: core.Cron("1,11,21 * * * *", "UTC")})
		x.want("report", "blocked", "missing: a: has no on_success link to report", "missing: b: does not exist",
			"belfry job update a --on-success report", "!no schedule")

		x.put(core.Job{ID: "a", Schedule: core.Cron("1,11,21 * * * *", "UTC"), OnSuccess: report},
			core.Job{ID: "b", Schedule: core.Cron("8,12 * * * *", "UTC"), OnSuccess: report})
		time.Sleep(2 * time.Minute)
		x.want("report", "waits for upstream jobs", "received: a@2000-01-01T00:01:00Z succeeded",
			"missing: b: not run yet, next fire time 2000-01-01T00:08:00Z", "up to 2000-01-01T00:06:00Z", "!fix:")
		x.want("report@2000-01-01T00:00:30Z", "no fire time", "no fire times of its own", "!9999", "!different schedule")

		time.Sleep(5 * time.Minute)
		x.want("report", "waits for upstream jobs", "window: ended at 2000-01-01T00:06:00Z", "!fix:")

		time.Sleep(2 * time.Minute)
		x.want("report", "waits for upstream jobs", "its success for 2000-01-01T00:01:00Z was too old for the time window")
		x.want("report@2000-01-01T00:01:00Z", "skipped-misfire", "the success of a@2000-01-01T00:01:00Z was dropped",
			"no success of b within 5m of it", "!paused", "!misfire policy")

		time.Sleep(150 * time.Second)
		x.want("report", "succeeded", "triggered after a@2000-01-01T00:11:00Z", "missing: a: no new success", "missing: b: no new success", "!too old")
		x.want("report@2000-01-01T00:11:00Z", "succeeded")

		x.access = admin.Access{{Role: admintype.RoleViewer, Prefixes: report}}
		x.put(core.Job{ID: "report-2", Schedule: core.Manual(), Requires: []string{"a", "absent"}})
		x.want("report-2", "waits for upstream jobs", "a: outside your scope", "absent: outside your scope", "!link", "!exist")
	})
}

func TestWhyJoinSkippedATrigger(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		x.put(core.Job{ID: "report", Schedule: core.Manual(), Requires: []string{"bad"}},
			core.Job{ID: "bad", Schedule: core.Cron("1 * * * *", "UTC"), OnEnd: []string{"report"}})
		time.Sleep(2 * time.Minute)
		x.want("report", "skipped-misfire", "bad@2000-01-01T00:01:00Z did not count: the job requires a success",
			"missing: bad: failing", "!paused", "!misfire policy")

		x.put(core.Job{ID: "resting", Schedule: core.Manual(), Requires: []string{"a"}},
			core.Job{ID: "a", Schedule: core.Cron("3 * * * *", "UTC"), OnSuccess: []string{"resting"}})
		if err := x.s.Pause(t.Context(), "resting", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		x.want("resting", "skipped-misfire", "the job was paused when its upstream job triggered it")
	})
}

func TestWhyAfterCompletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		x.put(core.Job{ID: "poll", Schedule: core.AfterCompletion(5 * time.Minute), NotBefore: time.Now().Add(time.Minute)})
		x.want("poll", "not yet", "poll@2000-01-01T00:01:00Z", "each fire time is set when the previous run ends")

		time.Sleep(2 * time.Minute)
		x.want("poll", "started", "next: 5m after the active run ends", "!different schedule")
		x.want("poll@2000-01-01T00:01:30Z", "no fire time", "had not ended at this time")
		x.want("poll@2000-01-01T01:00:00Z", "no fire time", "has no fixed fire times", "next: 5m after")

		time.Sleep(3 * time.Minute)
		x.want("poll", "succeeded", "next: 2000-01-01T00:08:00", "!different schedule")
		x.want("poll@2000-01-01T00:02:00Z", "no fire time", "had not ended at this time; it ended at 2000-01-01T00:03:00")
		x.want("poll@2000-01-01T00:04:00Z", "no fire time", "the interval had not passed", "the nearest fire times are 2000-01-01T00:01:00Z and")

		if err := x.s.Pause(t.Context(), "poll", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		x.want("poll@2000-01-01T00:08:00Z", "paused", "runs at once if its interval has passed")
	})
}

func TestWhyUnion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		holidays := core.Calendar{Name: "holidays", Days: []core.DayOff{{Day: core.DayOf(2000, time.January, 5)}}}
		if _, err := x.s.PutCalendar(t.Context(), holidays); err != nil {
			t.Fatal(err)
		}
		union := core.Union(core.Cron("0 12,22 * * *", "UTC"), core.Cron("0 5,21 * * *", "Asia/Seoul"))
		x.put(core.Job{ID: "u", Schedule: union, DaysOff: []string{"holidays"}})
		x.want("u@2000-01-02T12:00:00Z", "not yet", "part 1 (cron 0 12,22 * * * UTC) and part 2 (", "fires once")
		x.want("u@2000-01-02T20:00:00Z", "not yet", "only part 2 (cron 0 5,21 * * * Asia/Seoul)")
		x.want("u@2000-01-02T21:00:00Z", "no fire time", "no part of", "2000-01-02T20:00:00Z and 2000-01-02T22:00:00Z")

		// January 5 starts nine hours earlier in Seoul than in UTC.
		x.want("u@2000-01-04T20:00:00Z", "day off", "part 2 (", "in Asia/Seoul, Wed 2000-01-05 is an excluded date")
		x.want("u@2000-01-04T22:00:00Z", "not yet", "only part 1 (")
		x.want("u@2000-01-05T20:00:00Z", "not yet", "only part 2 (")
		x.want("u@2000-01-05T22:00:00Z", "day off", "part 1 (", "in UTC, Wed 2000-01-05 is an excluded date")
	})
}
