package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func skipNext(c *clustertest.Cluster, id string) core.Outcome {
	c.T.Helper()
	o, err := c.Client().Skip(c.T.Context(), id, "test", time.Time{})
	c.Must(err)
	return o
}

func TestSkipDoesNotHideNewFireTimes(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Client()
		_, err := s.PutCalendar(t.Context(), core.Calendar{Name: "off", Days: []core.DayOff{{Day: core.DayOf(time.Now().UTC().Date())}}})
		c.Must(err)
		job := func(id string) core.Job { return core.Job{ID: id, Handler: "work", Schedule: core.Every(time.Second)} }
		calendar, bounds, schedule := job("calendar"), job("bounds"), job("schedule")
		calendar.DaysOff, bounds.NotBefore, schedule.Schedule = []string{"off"}, time.Now().Add(5*time.Second), core.Every(time.Hour)
		for _, j := range []core.Job{calendar, bounds, schedule} {
			c.Put(j)
			skipNext(c, j.ID)
		}
		_, err = s.PutCalendar(t.Context(), core.Calendar{Name: "off"})
		c.Must(err)
		c.Put(job("bounds"), job("schedule"))
		time.Sleep(10500 * time.Millisecond)
		c.WantRuns("calendar", 10)
		c.WantRuns("bounds", 9) // the skipped fire time stays skipped
		c.WantRuns("schedule", 10)
	})
}

func TestSkipTakesTheRunThatWaitsInItsGroup(t *testing.T) {
	clustertest.WithPods(t, 1, clustertest.SlowJob("hog", 90*time.Second), func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "hog", Handler: "work", Schedule: core.Manual(), Group: "g"}, core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Minute), Group: "g"})
		c.RunNow("hog")
		time.Sleep(70 * time.Second)
		skipNext(c, "job")
		time.Sleep(40 * time.Second)
		c.WantRuns("job", 0)
		time.Sleep(20 * time.Second)
		c.WantRuns("job", 1)
	})
}

func TestBackfillFrom1970(t *testing.T) {
	for _, schedule := range []core.Schedule{core.Every(24 * time.Hour), core.Cron("0 0 * * *", "UTC")} {
		clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
			c.Put(core.Job{ID: "job", Handler: "work", Schedule: schedule})
			n, err := c.Client().Backfill(t.Context(), "job", time.Unix(0, 0), time.Unix(0, 0).Add(72*time.Hour))
			c.Must(err)
			time.Sleep(5 * time.Second)
			var days []int
			for _, r := range c.Ran("job") {
				days = append(days, r.Nominal.Day())
			}
			if n != 3 || fmt.Sprint(days) != "[1 2 3]" {
				t.Errorf("%s: %d fire times, ran for the days %v", schedule, n, days)
			}
		})
	}
}

func TestBackfillKeepsItsSchedule(t *testing.T) {
	for _, schedule := range []core.Schedule{core.Manual(), core.Every(time.Hour)} {
		clustertest.WithPods(t, 1, clustertest.SlowJob("job", time.Second), func(_ *testing.T, c *clustertest.Cluster) {
			c.BackfillDays(clustertest.Manual("job"), 20)
			time.Sleep(5 * time.Second)
			c.Put(core.Job{ID: "job", Handler: "work", Schedule: schedule})
			time.Sleep(time.Minute)
			c.WantRuns("job", 20)
		})
	}
}

func TestMaxRunsIgnoresSkippedFireTimes(t *testing.T) {
	clustertest.WithPods(t, 2, clustertest.SlowJob("each", 25*time.Second), func(_ *testing.T, c *clustertest.Cluster) {
		once := reminder("old", time.Second)
		once.MaxRuns = 1
		c.Put(once, core.Job{ID: "each", Handler: "work", Schedule: core.Every(10 * time.Second), EveryPod: core.AllPods, MaxRuns: 3})
		time.Sleep(5 * time.Second)
		once.Schedule = core.At(time.Now())
		c.Put(once)
		time.Sleep(3 * time.Minute)
		c.WantOnEachPod("each", 3)
		c.WantRuns(once.ID, 2)
	})
}

func TestEveryPodCatchesUpInOrder(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "each", Handler: "work", Schedule: core.Every(time.Hour), EveryPod: core.AllPods, Misfire: core.Misfire{Mode: core.MisfireAll}})
		time.Sleep(6 * time.Hour)
		skipNext(c, "each")
		for i := range 3 {
			c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, clustertest.SlowJob("each", time.Second))
		}
		time.Sleep(time.Minute)
		c.WantOnEachPod("each", 5)
	})
}

func TestSkipTakesOnlyOneQueuedRun(t *testing.T) {
	for overlap, want := range map[core.Overlap]int{core.OverlapAllow: 2, core.OverlapQueue: 1, core.OverlapSkip: 0} {
		t.Run(overlap.String(), func(t *testing.T) {
			clustertest.WithPods(t, 1, clustertest.SlowJob("hog", 200*time.Second), func(_ *testing.T, c *clustertest.Cluster) {
				c.Put(core.Job{ID: "hog", Handler: "work", Schedule: core.Manual(), Group: "g"},
					core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Minute), Group: "g", Overlap: overlap})
				c.RunNow("hog")
				time.Sleep(190 * time.Second) // three fire times wait behind the hog
				skipNext(c, "job")
				time.Sleep(30 * time.Second)
				c.WantRuns("job", want)
			})
		})
	}
}
