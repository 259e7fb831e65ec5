package step

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// reschedule sets the window of the join, and the hours at which each required job runs.
func (m *joinModel) reschedule(window time.Duration, inOrder bool, hours ...string) {
	report := m.records["report"].spec.Job
	report.RequiresWithin = window
	m.add(report)
	for i, id := range m.required {
		job := jobdef.Job{ID: id, Schedule: jobtype.Schedule(schedule.Cron("59 "+hours[i]+" * * *", "UTC")), OnSuccess: []string{"report"}}
		if !inOrder {
			job.Overlap = jobtype.OverlapAllow
		}
		m.add(job)
	}
}

// addIntermediateJobs moves the schedule of each required job to a new job that triggers it.
func (m *joinModel) addIntermediateJobs() {
	for i, id := range m.required {
		job := m.records[id].spec.Job
		m.sources[i] = fmt.Sprint("extract", i)
		m.add(jobdef.Job{ID: m.sources[i], Schedule: job.Schedule, Overlap: job.Overlap, OnSuccess: []string{id}})
		job.Schedule = jobtype.Schedule(schedule.Manual())
		m.add(job)
	}
}

// wantRoundsInOrder checks the reports of two required jobs against a join that receives their
// successes in the order of the nominal times.
func (m *joinModel) wantRoundsInOrder() {
	m.t.Helper()
	var want []clock.Micros
	var unused [2][]clock.Micros
	all := slices.Concat(m.times[m.required[0]], m.times[m.required[1]])
	for _, now := range slices.Compact(slices.Sorted(slices.Values(all))) {
		complete := true
		for i, id := range m.required {
			if slices.Contains(m.times[id], now) {
				unused[i] = append(unused[i], now)
			}
			complete = complete && len(unused[i]) > 0 && (now-slices.Max(unused[i])).Duration() <= m.records["report"].spec.RequiresWithin
		}
		if complete {
			want = append(want, now)
			for i := range unused {
				unused[i] = unused[i][:len(unused[i])-1]
			}
		}
	}
	if got := slices.Sorted(slices.Values(m.times["report"])); len(want) == 0 || !slices.Equal(got, want) {
		m.t.Errorf("the times of the %d reports differ from those of the %d rounds", len(got), len(want))
	}
}

// turns advances every job n times.
func (m *joinModel) turns(n int) {
	for range n {
		for _, id := range slices.Sorted(maps.Keys(m.records)) {
			m.advance(id)
		}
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

func TestJoinPairsSimultaneousBackfillsInOrder(t *testing.T) {
	for _, c := range []struct {
		a, b   string
		window time.Duration
		nights clock.Micros
	}{
		{"2", "3", 24 * time.Hour, 80},
		{"1", "20", 20 * time.Hour, 80},
		{"*", "*", 6 * time.Hour, 4},
		{"*", "3", 6 * time.Hour, 4},
		{"*/2", "*/3", 72 * time.Hour, 8},
	} {
		for seed := range uint64(8) {
			t.Run(fmt.Sprint(c, seed), func(t *testing.T) {
				m := newJoinModel(t, seed, 2)
				m.reschedule(c.window, false, c.a, c.b)
				m.delays = 0.4
				m.failures = 0.1 * float64(seed%2)
				if seed%4 >= 2 {
					m.addIntermediateJobs()
				}
				m.backfill(0, 0, c.nights)
				m.backfill(1, 0, c.nights)
				m.finish(3)
				m.wantRoundsInOrder()
			})
		}
	}
}

// Most successes have no partner, and would fill the join several times.
func TestRelease_JoinOfLongBackfillsWithFewRounds(t *testing.T) {
	for name, c := range map[string]struct {
		a, b     string
		window   time.Duration
		nights   clock.Micros
		failures float64
	}{
		"different frequencies": {"*/2", "1-23/6", 3 * time.Hour, 600, 0},
		"many failures":         {"2", "3", 6 * time.Hour, 5000, 0.3},
		"wide window":           {"2", "3", 24 * time.Hour, 3000, 0.1},
	} {
		for variant := range 4 {
			t.Run(fmt.Sprint(name, variant), func(t *testing.T) {
				m := newJoinModel(t, 1, 2)
				m.reschedule(c.window, false, c.a, c.b)
				m.failures = c.failures
				if variant >= 2 {
					m.addIntermediateJobs()
				}
				m.backfill(variant%2, 0, c.nights)
				m.turns(150)
				m.backfill(1-variant%2, 0, c.nights)
				m.finish(6)
				m.wantRoundsInOrder()
			})
		}
	}
}

func TestShortBackfillsWaitForAFullJoin(t *testing.T) {
	m := newJoinModel(t, 1, 2)
	var nights clock.Micros
	for len(m.records[m.required[0]].st.Backfills) == 0 {
		if nights > maxJoinSuccesses {
			t.Fatal("no backfill waits")
		}
		m.backfill(0, nights, nights+20)
		nights += 20
		m.turns(3)
	}
	m.backfill(1, 0, nights)
	m.run(3)
	m.wantReports(0, int(nights), 1)
}

func TestPausingAFullJoinLetsABackfillFinish(t *testing.T) {
	const nights = 300
	m := newJoinModel(t, 1, 8)
	m.backfill(0, 0, nights)
	m.turns(30)
	if len(m.nights[m.required[0]]) == nights {
		t.Fatal("the backfill does not wait")
	}
	m.records["report"].step(Event{Type: EventPause})
	m.finish(1)

	m.records["report"].step(Event{Type: EventResume})
	m.backfill(0, nights, nights+1)
	m.finish(1)
}

// The history must explain a missing run, but successes that count as one are not missing runs.
func TestJoinRecordsOnlyTheBackfilledSuccessesThatCannotPair(t *testing.T) {
	for name, c := range map[string]struct {
		a, b     string
		window   time.Duration
		reports  int
		recorded bool
	}{
		"window too short":      {"1", "6", time.Hour, 0, true},
		"one of two times":      {"1,13", "2", 2 * time.Hour, 1, true},
		"hourly and nightly":    {"*", "3", 6 * time.Hour, 1, false},
		"different frequencies": {"*/2", "1-23/6", 3 * time.Hour, 4, false},
	} {
		t.Run(name, func(t *testing.T) {
			const nights = 4
			m := newJoinModel(t, 1, 2)
			m.reschedule(c.window, false, c.a, c.b)
			for job := range m.required {
				m.backfill(job, 0, nights)
				m.finish(1)
			}
			m.wantReports(0, nights, c.reports)
			if skipped := m.records["report"].st.Counts.SkippedMisfire; (skipped > 0) != c.recorded {
				t.Errorf("%d runs were recorded as skipped, want any: %t", skipped, c.recorded)
			}
		})
	}
}

func TestBackfilledSuccessesThatCannotPairDoNotFillAJoin(t *testing.T) {
	m := newJoinModel(t, 1, 2)
	m.reschedule(time.Hour, false, "1", "6")
	m.backfill(0, 0, maxJoinSuccesses+100)
	m.finish(1)
	if stored := len(m.records["report"].st.Join); stored > maxJoinSuccesses {
		t.Errorf("the join stores %d successes, want at most %d", stored, maxJoinSuccesses)
	}
}

func TestWiderWindowPairsWaitingBackfilledSuccesses(t *testing.T) {
	const nights = 2 * maxWaitingSuccesses
	m := newJoinModel(t, 1, 2)
	m.reschedule(time.Hour, false, "1", "6")
	m.backfill(0, 0, nights)
	m.finish(1)

	report := m.records["report"].spec.Job
	report.RequiresWithin = 6 * time.Hour
	m.records["report"].step(Event{Type: EventPut, Job: &report})
	m.backfill(1, 0, nights)
	m.finish(1)
	m.wantReports(0, nights, 1)
}

// An edit queues the round here, so no delivery is involved.
func TestWiderWindowSettlesSupersededSuccesses(t *testing.T) {
	m := newJoinModel(t, 1, 2)
	m.reschedule(time.Hour, true, "1,3", "6")
	m.backfill(1, 0, 1)
	m.finish(1)
	m.backfill(0, 0, 1)
	m.finish(1)

	report := m.records["report"]
	job := report.spec.Job
	job.RequiresWithin = 6 * time.Hour
	report.step(Event{Type: EventPut, Job: &job})
	if join := report.st.Join; len(report.st.Runs) != 1 || len(join) != 1 || !join[0].Settled {
		t.Errorf("%d runs and the successes %+v, want one run and one settled success", len(report.st.Runs), join)
	}
}
