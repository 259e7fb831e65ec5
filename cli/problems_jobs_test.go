package cli

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

func TestJobThatEndsNoRunIsReportedOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flags, notice string
		work          core.Handler
		kind          health.Kind
	}{
		{"--retry-max 20", "j failing", failAlways, health.JobFailing},
		{"--retry-max 20 --overlap allow", "j failing", failAlways, health.JobFailing},
		{"--retry-max 20 --overlap replace", "j stuck", failAlways, health.JobHung},
		{"--overlap replace", "j stuck", take(time.Hour), health.JobHung},
	} {
		withSite(t, func(x *site) {
			startNotifyingSite(x)
			x.addJob("j --every 10s " + c.flags)
			x.wait(time.Minute)
			x.inject(siteFaults{work: c.work})
			x.wait(40 * time.Second)
			x.wantNotices()

			x.wait(3 * time.Minute)
			for _, shown := range [][]shownProblem{x.doctorProblems(), x.dashboardProblems(), x.metricProblems(), x.whyProblems("j"), x.notifiedProblems()} {
				if len(shown) != 1 || shown[0].Kind != c.kind || shown[0].Severity != health.Severe {
					t.Errorf("%s: got %+v", c.flags, shown)
				}
			}
			x.repair()
			x.wait(5 * time.Minute)
			x.wantNotices(c.notice, "j recovered")
		})
	}
}

func TestPauseAndCancellationAreNoRecovery(t *testing.T) {
	t.Parallel()
	for notice, work := range map[string]core.Handler{"j failing": failAlways, "j stuck": take(time.Hour)} {
		withSite(t, func(x *site) {
			startNotifyingSite(x)
			x.inject(siteFaults{work: work})
			x.addJob("j --every 10s --retry-max 20")
			x.wait(3 * time.Minute)
			x.run("job pause j")
			x.wait(time.Minute)
			x.run("job resume j")
			x.wait(time.Minute)
			if notice == "j failing" {
				x.run("job cancel j")
			}
			x.wait(3 * time.Minute)
			x.wantNotices(notice)
		})
	}
}

func TestPausedJobRecoversOnlyIfItHasSucceeded(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.addJob("a --schedule manual --label success-within=1m")
		x.addJob("b --schedule manual --label success-within=1m")
		x.wait(121 * time.Second)
		x.run("job run a")
		x.wait(time.Second)
		x.run("job pause a")
		x.run("job pause b")
		x.wait(time.Minute)
		x.wantNotices("a silent", "b silent", "a recovered")
	})
}

func TestSuccessTimerRestartsAfterATimedPauseButNotAfterAnEdit(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.addJob("paused --schedule manual --label success-within=5m")
		x.addJob("edited --schedule manual --label success-within=5m")
		x.addJob("frequent --every 5s --keep -1 --label success-within=1m")
		x.run("job pause paused --until +4m")
		x.wait(4 * time.Minute)
		x.run("job update edited --timeout 1m")
		x.wait(4 * time.Minute)
		x.wantNotices("edited silent")
		x.wait(2 * time.Minute)
		x.wantNotices("edited silent", "paused silent")
	})
}
