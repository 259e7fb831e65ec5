package step

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// backfillHalves requests the nights before and from middle as two backfills.
func (m *joinModel) backfillHalves(job int, middle, end clock.Micros, laterFirst bool) {
	if !laterFirst {
		m.backfill(job, 0, middle)
	}
	m.backfill(job, middle, end)
	if laterFirst {
		m.backfill(job, 0, middle)
	}
}

func TestJoinPairsRangesThatAreQueuedOutOfOrder(t *testing.T) {
	const nights = 30
	for seed := range uint64(32) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newJoinModel(t, seed, 2)
			m.reschedule(24*time.Hour, true, "2", "3")
			m.delays = 0.3
			m.failures = 0.1 * float64(seed/16)
			if seed&4 != 0 {
				m.addIntermediateJobs()
			}
			for job := range m.required {
				m.backfillHalves(job, clock.Micros(1+m.random.IntN(nights-1)), nights, seed>>job&1 == 0)
			}
			m.finish(20)
			m.wantRoundsInOrder()
		})
	}
}

// The held rounds of the later half fill the join before the earlier half starts.
func TestRelease_FullJoinPairsRangesThatAreQueuedOutOfOrder(t *testing.T) {
	for jobs, half := range map[int]clock.Micros{2: 1100, 16: 100} {
		for _, reversed := range []int{1, jobs} {
			t.Run(fmt.Sprint(jobs, reversed), func(t *testing.T) {
				m := newJoinModel(t, 1, jobs)
				m.reschedule(24*time.Hour, false, slices.Repeat([]string{"2", "3"}, jobs/2)...)
				for job := range m.required {
					m.backfillHalves(job, half, 2*half, job < reversed)
				}
				m.run(6)
			})
		}
	}
}

// The earlier range can only run once the later rounds have left the join.
func TestRangeThatWaitsForAFullJoinHoldsNoRounds(t *testing.T) {
	const jobs, first, end = 8, 10, 260
	m := newJoinModel(t, 1, jobs)
	m.reschedule(24*time.Hour, false, slices.Repeat([]string{"2", "3"}, jobs/2)...)
	m.backfillHalves(0, first, end, true)
	m.turns(30)
	for job := 1; job < jobs; job++ {
		m.backfill(job, first, end)
	}
	m.run(3)
	m.wantReports(first, end, 1)
}

func TestBackfillsWithDifferentStartsDoNotWaitForEachOther(t *testing.T) {
	const jobs, late, end = 16, 30, 60
	m := newJoinModel(t, 1, jobs)
	m.reschedule(6*time.Hour, true, slices.Repeat([]string{"2"}, jobs)...)
	m.backfill(0, 0, end)
	for job := 1; job < jobs; job++ {
		m.backfill(job, late, end)
	}
	m.run(6)
	m.wantReports(late, end, 1)

	for job := 1; job < jobs; job++ {
		m.backfill(job, 0, late)
	}
	m.run(6)
	m.wantReports(0, end, 1)
}

func TestRelease_JoinOfBackfillsWithRandomStarts(t *testing.T) {
	for jobs, latest := range map[int]int{2: 4000, 4: 1200, 8: 400} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(jobs, seed), func(t *testing.T) {
				m := newJoinModel(t, seed, jobs)
				m.delays = 0.2
				m.failures = 0.02 * float64(seed%2)
				for job := range jobs {
					m.backfill(job, clock.Micros(m.random.IntN(latest)), clock.Micros(latest+maxJoinSuccesses/jobs))
				}
				m.run(6)
			})
		}
	}
}
