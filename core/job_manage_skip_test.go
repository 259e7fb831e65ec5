package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func (c *cluster) skip(id string) core.Outcome {
	c.t.Helper()
	o, err := c.client().Skip(c.t.Context(), id, "test", time.Time{})
	c.must(err)
	return o
}

func (c *cluster) wantRuns(id string, want int) {
	c.t.Helper()
	if got := len(c.ran(id)); got != want {
		c.t.Errorf("%s ran %d times, want %d", id, got, want)
	}
}

func TestSkipDoesNotHideNewFireTimes(t *testing.T) {
	withPods(t, 1, nil, func(t *testing.T, c *cluster) {
		s := c.client()
		_, err := s.PutCalendar(t.Context(), core.Calendar{Name: "off", Days: []core.DayOff{{Day: core.DayOf(time.Now().UTC().Date())}}})
		c.must(err)
		job := func(id string) core.Job { return core.Job{ID: id, Handler: "work", Schedule: core.Every(time.Second)} }
		calendar, bounds, schedule := job("calendar"), job("bounds"), job("schedule")
		calendar.DaysOff, bounds.NotBefore, schedule.Schedule = []string{"off"}, time.Now().Add(5*time.Second), core.Every(time.Hour)
		for _, j := range []core.Job{calendar, bounds, schedule} {
			c.put(j)
			c.skip(j.ID)
		}
		_, err = s.PutCalendar(t.Context(), core.Calendar{Name: "off"})
		c.must(err)
		c.put(job("bounds"), job("schedule"))
		time.Sleep(10500 * time.Millisecond)
		c.wantRuns("calendar", 10)
		c.wantRuns("bounds", 9) // the skipped fire time stays skipped
		c.wantRuns("schedule", 10)
	})
}

func TestSkipTakesTheRunThatWaitsInItsGroup(t *testing.T) {
	withPods(t, 1, slowJob("hog", 90*time.Second), func(_ *testing.T, c *cluster) {
		c.put(core.Job{ID: "hog", Handler: "work", Schedule: core.Manual(), Group: "g"}, core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Minute), Group: "g"})
		c.runNow("hog")
		time.Sleep(70 * time.Second)
		c.skip("job")
		time.Sleep(40 * time.Second)
		c.wantRuns("job", 0)
		time.Sleep(20 * time.Second)
		c.wantRuns("job", 1)
	})
}

func TestBackfillFrom1970(t *testing.T) {
	for _, schedule := range []core.Schedule{core.Every(24 * time.Hour), core.Cron("0 0 * * *", "UTC")} {
		withPods(t, 1, nil, func(t *testing.T, c *cluster) {
			c.put(core.Job{ID: "job", Handler: "work", Schedule: schedule})
			n, err := c.client().Backfill(t.Context(), "job", time.Unix(0, 0), time.Unix(0, 0).Add(72*time.Hour))
			c.must(err)
			time.Sleep(5 * time.Second)
			var days []int
			for _, r := range c.ran("job") {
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
		withPods(t, 1, slowJob("job", time.Second), func(_ *testing.T, c *cluster) {
			c.backfillDays(manual("job"), 20)
			time.Sleep(5 * time.Second)
			c.put(core.Job{ID: "job", Handler: "work", Schedule: schedule})
			time.Sleep(time.Minute)
			c.wantRuns("job", 20)
		})
	}
}

func TestMaxRunsIgnoresSkippedFireTimes(t *testing.T) {
	withPods(t, 2, slowJob("each", 25*time.Second), func(_ *testing.T, c *cluster) {
		once := reminder("old", time.Second)
		once.MaxRuns = 1
		c.put(once, core.Job{ID: "each", Handler: "work", Schedule: core.Every(10 * time.Second), EveryPod: core.AllPods, MaxRuns: 3})
		time.Sleep(5 * time.Second)
		once.Schedule = core.At(time.Now())
		c.put(once)
		time.Sleep(3 * time.Minute)
		c.wantOnEachPod("each", 3)
		c.wantRuns(once.ID, 2)
	})
}

func TestEveryPodCatchesUpInOrder(t *testing.T) {
	withPods(t, 0, nil, func(_ *testing.T, c *cluster) {
		c.put(core.Job{ID: "each", Handler: "work", Schedule: core.Every(time.Hour), EveryPod: core.AllPods, Misfire: core.Misfire{Mode: core.MisfireAll}})
		time.Sleep(6 * time.Hour)
		c.skip("each")
		for i := range 3 {
			c.start(core.Options{Name: fmt.Sprint("pod-", i)}, slowJob("each", time.Second))
		}
		time.Sleep(time.Minute)
		c.wantOnEachPod("each", 5)
	})
}

func TestSkipTakesOnlyOneQueuedRun(t *testing.T) {
	for overlap, want := range map[core.Overlap]int{core.OverlapAllow: 2, core.OverlapQueue: 1, core.OverlapSkip: 0} {
		t.Run(overlap.String(), func(t *testing.T) {
			withPods(t, 1, slowJob("hog", 200*time.Second), func(_ *testing.T, c *cluster) {
				c.put(core.Job{ID: "hog", Handler: "work", Schedule: core.Manual(), Group: "g"},
					core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Minute), Group: "g", Overlap: overlap})
				c.runNow("hog")
				time.Sleep(190 * time.Second) // three fire times wait behind the hog
				c.skip("job")
				time.Sleep(30 * time.Second)
				c.wantRuns("job", want)
			})
		})
	}
}
