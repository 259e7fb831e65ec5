package step

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
)

// reschedule sets the window of the join, and the hours at which each required job runs.
func (m *joinModel) reschedule(window time.Duration, inOrder bool, hours ...string) {
	report := m.records["report"].spec.Job
	report.RequiresWithin = window
	m.add(report)
	for i, id := range m.required {
		job := jobdef.Job{ID: id, Schedule: schedule.Cron("59 "+hours[i]+" * * *", "UTC"), OnSuccess: []string{"report"}}
		if !inOrder {
			job.Overlap = jobdef.OverlapAllow
		}
		m.add(job)
	}
}

// turns advances every job n times.
func (m *joinModel) turns(n int) {
	for range n {
		for _, id := range m.required {
			m.advance(id)
		}
		m.advance("report")
	}
}

func (m *joinModel) wantReports(from, to, each int) {
	m.t.Helper()
	for night := from; night < to; night++ {
		if got := m.nights["report"][night]; got != each {
			m.t.Fatalf("%d reports for night %d, want %d", got, night, each)
		}
	}
}

func TestJoinPairsBackfillsOneToOne(t *testing.T) {
	for _, c := range []struct {
		a, b         string
		window       time.Duration
		inOrder      bool
		nights, each int
	}{
		{"1", "6", 20 * time.Hour, true, 8, 1},
		{"1", "6", 20 * time.Hour, false, 8, 1},
		{"1", "20", 24 * time.Hour, true, 8, 1},
		{"2", "2", 24 * time.Hour, false, 8, 1},
		{"*", "*", 6 * time.Hour, true, 1, 24},
		{"*", "*", 6 * time.Hour, false, 2, 24},
		{"*", "3", 6 * time.Hour, false, 50, 1}, // the hourly job fills the join
	} {
		for first := range 2 {
			t.Run(fmt.Sprint(c, first), func(t *testing.T) {
				m := newJoinModel(t, 1, 2)
				m.reschedule(c.window, c.inOrder, c.a, c.b)
				for _, job := range []int{first, 1 - first} {
					m.backfill(job, 0, clock.Micros(c.nights))
					m.turns(100)
				}
				m.wantReports(0, c.nights, c.each)
			})
		}
	}
}

func TestRelease_JoinWaitsForRangesThatAreNotBackfilledYet(t *testing.T) {
	const half = 1200
	for first := range 2 {
		m := newJoinModel(t, 1, 2)
		m.backfill(0, 0, half)
		m.backfill(1, half, 2*half)
		m.turns(100)
		for _, job := range []int{first, 1 - first} {
			from := (1 - job) * half
			m.backfill(job, clock.Micros(from), clock.Micros(from+half))
			m.turns(200)
			m.wantReports(from, from+half, 1)
		}
		m.run(1)
	}
}

func TestManualRunOfAJoinKeepsBackfilledRounds(t *testing.T) {
	m := newJoinModel(t, 1, 2)
	m.backfill(0, 0, 8)
	m.run(1)
	m.records["report"].step(Event{Type: EventRunNow})
	m.backfill(1, 0, 8)
	m.turns(30)
	m.wantReports(0, 8, 1)
}
