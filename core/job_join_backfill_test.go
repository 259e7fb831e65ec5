package core_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func nightlyReport() core.Job {
	report := join("report", "sales", "stock")
	report.RequiresWithin = time.Hour
	return report
}

// wantReports checks that the report has run exactly once for each of n nights.
func wantReports(c *clustertest.Cluster, n int) {
	c.T.Helper()
	runs := c.Ran("report")
	nights := map[int64]bool{}
	for i := range runs {
		nights[runs[i].Nominal.Unix()] = true
	}
	if len(runs) != n || len(nights) != n {
		c.T.Errorf("the report ran %d times for %d nights, want %d", len(runs), len(nights), n)
	}
}

func TestHeavy_JoinPairsConsecutiveBackfills(t *testing.T) {
	for _, nights := range []int{90, 900} {
		t.Run(fmt.Sprint(nights), func(t *testing.T) {
			clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
				c.Put(nightlyReport())
				for _, id := range []string{"sales", "stock"} {
					c.BackfillDays(clustertest.Manual(id, "report"), nights)
					time.Sleep(time.Minute)
				}
				wantReports(c, nights)
				if job := c.Job("report"); job.Counts.SkippedMisfire != 0 || len(job.Join.Succeeded) != 0 {
					t.Errorf("counts %+v, join %+v", job.Counts, job.Join)
				}
			})
		})
	}
}

// The backfill reaches the join through an intermediate job. The join requires 16 jobs, which makes
// its room for each of them small.
func TestHeavy_BackfillWaitsForAFullJoin(t *testing.T) {
	const nights = 400
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		report := nightlyReport()
		for i := range 14 {
			report.Requires = append(report.Requires, fmt.Sprint("other", i))
		}
		c.Put(report, clustertest.Manual("sales", "report"))
		c.Put(core.Job{ID: "extract", Handler: "work", Schedule: core.Cron("2 0 * * *", "UTC"), OnSuccess: []string{"sales"}})
		_, err := c.Client().Backfill(t.Context(), "extract", time.Now().AddDate(0, 0, -nights), time.Now())
		c.Must(err)
		time.Sleep(time.Minute)
		if fills := c.Job("extract").Fills; len(fills) != 1 || fills[0].FullJoin != "report" || fills[0].WaitsFor != "stock" {
			t.Fatalf("backfills: %+v", fills)
		}

		before := len(c.Ran("sales"))
		time.Sleep(time.Minute)
		if got := len(c.Ran("sales")) - before; got != 1 {
			t.Errorf("%d runs during the wait, want only the scheduled one", got)
		}

		report.Requires = []string{"sales"}
		c.Put(report)
		time.Sleep(time.Minute)
		wantReports(c, nights+1)
	})
}

func TestBackfillRepairsASkippedRound(t *testing.T) {
	failOnce := func(_ context.Context, run core.Run) error {
		if run.Job == "sales" && run.Cause != core.CauseBackfill && run.Fire.Second() == 10 {
			return errors.New("no data")
		}
		return nil
	}
	clustertest.WithPods(t, 2, failOnce, func(t *testing.T, c *clustertest.Cluster) {
		report := nightlyReport()
		report.RequiresWithin = time.Second
		c.Put(report)
		for _, id := range report.Requires {
			c.Put(core.Job{ID: id, Handler: "work", Schedule: core.Cron("10,20,30 * * * * *", "UTC"), OnSuccess: []string{"report"}})
		}
		time.Sleep(35 * time.Second)
		wantReports(c, 2)

		failed := c.Ran("sales")[0].Fire
		_, err := c.Client().Backfill(t.Context(), "sales", failed, failed.Add(time.Second))
		c.Must(err)
		time.Sleep(5 * time.Second)
		wantReports(c, 3)
	})
}

// The window reaches the neighbouring nights, and the runs end out of order in two stages. The first
// night of one extract fails last, so no delivery of a run ends the wait for it.
func TestHeavy_JoinPairsSimultaneousBackfillsOnBusyPods(t *testing.T) {
	const nights = 60
	bubble.Test(t, func(t *testing.T) {
		first := time.Now().AddDate(0, 0, -nights)
		work := func(_ context.Context, run core.Run) error {
			if run.Job == "extract-stock" && run.Nominal.Sub(first) < 24*time.Hour {
				time.Sleep(time.Minute)
				return errors.New("no data")
			}
			time.Sleep(time.Duration(run.Nominal.YearDay()*int(run.Job[len(run.Job)-1])%7) * 200 * time.Millisecond)
			return nil
		}
		c := clustertest.New(t)
		defer c.StopAll()
		for i := range 3 {
			store := clustertest.HighLatency(c.Store.Connect(), time.Duration(1+i)*10*time.Millisecond)
			c.StartWith(store, core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 6}, work)
		}
		time.Sleep(2 * time.Second)

		report := nightlyReport()
		report.RequiresWithin = 24 * time.Hour
		c.Put(report)
		for _, id := range report.Requires {
			c.Put(core.Job{ID: id, Handler: "work", Schedule: core.Manual(), Overlap: core.OverlapAllow, OnSuccess: []string{"report"}})
			c.BackfillDays(core.Job{ID: "extract-" + id, Handler: "work", Overlap: core.OverlapAllow, OnSuccess: []string{id}}, nights)
		}
		time.Sleep(3 * time.Minute)
		wantReports(c, nights-1)
	})
}
