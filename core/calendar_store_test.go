package core_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestCalendars checks that jobs exclude the current dates of their calendars.
func TestCalendars(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		cl, ctx := c.Client(), t.Context()
		today := core.DayOf(time.Now().Date())
		put := func(name string, want int, days ...core.DayOff) {
			t.Helper()
			if n, err := cl.PutCalendar(ctx, core.Calendar{Name: name, Days: days}); err != nil || n != want {
				t.Fatalf("put %s: %d jobs, %v", name, n, err)
			}
		}
		next := func(want core.Day) {
			t.Helper()
			if got := c.Job("report").Next; core.DayOf(got.Date()) != want || got.Hour() != 9 {
				t.Errorf("next is %v, want the %v", got, want)
			}
		}
		job := core.Job{ID: "report", Handler: "work", Schedule: core.Cron("0 9 * * *", "UTC"), DaysOff: []string{"de", "firm"}}
		put("firm", 0)
		if err := cl.Put(ctx, job); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), `days_off: calendar "de" does not exist`) {
			t.Errorf("a calendar that is missing: %v", err)
		}
		put("de", 0, core.DayOff{Day: today, Name: "New Year"})
		if err := cl.Put(ctx, job); err != nil {
			t.Fatal(err)
		}
		next(today + 1)
		put("firm", 1, core.DayOff{Day: today + 1, Last: today + 3})
		next(today + 4)
		version := c.Job("report").Version
		if err := cl.Put(ctx, job); err != nil || c.Job("report").Version != version {
			t.Errorf("the same definition changed the record: %v", err)
		}
		if resolved, err := cl.Resolve(ctx, job); err != nil || !resolved.Schedule.Next(time.Now()).Equal(c.Job("report").Next) {
			t.Errorf("resolved: %v, %v", resolved.Schedule.Next(time.Now()), err)
		}
		put("firm", 1, core.DayOff{Day: today + 2})
		next(today + 1)
		if err := cl.DeleteCalendar(ctx, "de"); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "report") {
			t.Errorf("deleted while a job refers to it: %v", err)
		}
		if err := cl.Edit(ctx, "report", func(j *core.Job) error { j.DaysOff = nil; return nil }); err != nil {
			t.Fatal(err)
		}
		if err := cl.DeleteCalendar(ctx, "de"); err != nil {
			t.Error(err)
		}
		if err := cl.DeleteCalendar(ctx, "de"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("deleted twice: %v", err)
		}
		if all, err := cl.Calendars(ctx); err != nil || len(all) != 1 || all[0].Name != "firm" {
			t.Errorf("left are %v, %v", all, err)
		}
	})
}

// TestCalendarChangesMeanwhile checks that a job ends up with the calendar's latest dates when Put
// races with PutCalendar.
func TestCalendarChangesMeanwhile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		ctx := t.Context()
		today := core.DayOf(time.Now().Date())
		if _, err := c.Client().PutCalendar(ctx, core.Calendar{Name: "off"}); err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			var wg sync.WaitGroup
			wg.Go(func() {
				if _, err := c.Client().PutCalendar(ctx, core.Calendar{Name: "off", Days: []core.DayOff{{Day: today, Last: today + core.Day(i)}}}); err != nil {
					t.Error(err)
				}
			})
			wg.Go(func() {
				job := core.Job{ID: "j", Handler: "work", Schedule: core.Every(time.Hour).From(time.Now().Add(time.Duration(i) * time.Minute)), DaysOff: []string{"off"}}
				if err := c.Client().Put(ctx, job); err != nil {
					t.Error(err)
				}
			})
			wg.Wait()
			if next := c.Job("j").Next; core.DayOf(next.Date()) != today+core.Day(i)+1 {
				t.Fatalf("round %d: next is %v", i, next)
			}
		}
	})
}
