package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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

// TestImpatientOperatorRepairsEachNightOnce applies every printed backfill each second, although an
// extract takes five.
func TestImpatientOperatorRepairsEachNightOnce(t *testing.T) {
	t.Parallel()
	for _, broken := range [][]string{{"sales"}, {"stock"}, {"sales", "stock"}} {
		for reruns := range len(broken) + 1 {
			t.Run(fmt.Sprint(broken, reruns), func(t *testing.T) {
				t.Parallel()
				withSite(t, func(x *site) { repairTwoNights(x, broken, broken[:reruns]) })
			})
		}
	}
}

// repairTwoNights fails some extracts twice, reruns some manually after the window, and follows the advice.
func repairTwoNights(x *site, broken, rerun []string) {
	restartPod(x)
	x.must(x.client.Put(x.t.Context(),
		core.Job{ID: "report", Handler: "work", Queue: "q", Schedule: core.Manual(), Requires: []string{"sales", "stock"}, RequiresWithin: 90 * time.Second},
		core.Job{ID: "sales", Handler: "work", Queue: "q", Schedule: core.Cron("1,6 0 * * *", "UTC"), OnSuccess: []string{"report"}},
		core.Job{ID: "stock", Handler: "work", Queue: "q", Schedule: core.Cron("2,7 0 * * *", "UTC"), OnSuccess: []string{"report"}}))
	repaired := time.Now().Add(10 * time.Minute)
	reports := make(chan string, 100)
	x.inject(siteFaults{work: func(ctx context.Context, run core.Run) error {
		if run.Job == "report" {
			reports <- run.Nominal.UTC().Format("15:04")
		}
		if slices.Contains(broken, run.Job) && time.Now().Before(repaired) {
			return errors.New("cannot extract " + run.Job)
		}
		return take(5*time.Second)(ctx, run)
	}})
	x.wait(time.Until(repaired))
	for _, id := range rerun {
		x.run("job run " + id)
		x.wait(2 * time.Minute)
	}

	for range 60 {
		x.runFirstBackfill(x.doctorProblems())
		x.wait(time.Second)
	}
	var nights []string
	for len(reports) > 0 {
		nights = append(nights, <-reports)
	}
	if left := x.doctorProblems(); !slices.Equal(nights, []string{"00:02", "00:07"}) || len(left) > 0 {
		x.t.Errorf("the report ran for %q; the problems are %+v", nights, left)
	}
}

func (x *site) runFirstBackfill(problems []shownProblem) {
	for _, p := range problems {
		if i := strings.Index(p.Remedy, "belfry job backfill"); i >= 0 {
			command, _, _ := strings.Cut(p.Remedy[i:], ";")
			x.run(command)
			return
		}
	}
}
