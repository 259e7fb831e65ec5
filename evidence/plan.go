package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"
)

// maxFires limits the number of fire times checked for one job in one test run. It allows about
// half a day of fire times at 10 ms intervals.
const maxFires = 5_000_000

// A plan lists the fire times that one job of a test run must execute.
type plan struct {
	job   Job
	fires []time.Time // all fire times, in order
	due   int         // number of leading fire times that should have executed by now

	interval time.Duration // the interval of an "after completion" schedule, or 0
}

// makePlan lists the fire times of j, except those that a later test run covers. If the leader
// restarts during a test run, the remaining fire times belong to its new test run. records
// holds the job's executions, which only an "after completion" schedule needs.
func makePlan(j Job, later []Run, records []Record, now time.Time, settle time.Duration) (*plan, error) {
	schedule, err := j.schedule()
	if err != nil {
		return nil, err
	}
	coveredLater := func(fire time.Time) bool {
		return slices.ContainsFunc(later, func(r Run) bool { return r.covers(j.Job, fire) })
	}
	p := &plan{job: j, interval: schedule.CompletionInterval()}
	if p.interval != 0 {
		p.fires = slices.DeleteFunc(completionFires(&j, p.interval, records), coveredLater)
	}
	f := schedule.Next(j.From.Add(-time.Millisecond))
	for n := 0; !f.IsZero() && !f.After(j.To); n++ {
		if n == maxFires {
			return nil, fmt.Errorf("schedule %q has more than %d fire times from %s to %s", j.Schedule, maxFires, stamp(j.From), stamp(j.To))
		}
		if !f.Before(j.From) && !coveredLater(f) {
			p.fires = append(p.fires, f)
		}
		next := schedule.Next(f)
		if !next.After(f) {
			break
		}
		f = next
	}
	p.due = sort.Search(len(p.fires), func(i int) bool { return !p.fires[i].Before(now.Add(-settle)) })
	return p, nil
}

// has reports whether fire is one of the plan's fire times.
func (p *plan) has(fire time.Time) bool {
	_, found := slices.BinarySearchFunc(p.fires, fire, time.Time.Compare)
	return found
}

// until returns the number of fire times at or before t.
func (p *plan) until(t time.Time) int {
	return sort.Search(len(p.fires), func(i int) bool { return p.fires[i].After(t) })
}

// assignRecords assigns each execution to a test run. It picks the latest test run that lists the
// job with a range that covers the fire time, or else the latest test run that had begun by that
// time. Executions older than all test runs go to the first, so every execution appears in some
// report.
func assignRecords(runs []Run, records []Record) [][]Record {
	if len(runs) == 1 {
		return [][]Record{records} // skip the job lookups, which cost more than all the checks
	}
	byRun := make([][]Record, len(runs))
	for _, r := range records {
		i := owner(runs, &r)
		byRun[i] = append(byRun[i], r)
	}
	return byRun
}

func owner(runs []Run, r *Record) int {
	for i := len(runs) - 1; i >= 0; i-- {
		if runs[i].covers(r.Job, r.Fire) {
			return i
		}
	}
	for i := len(runs) - 1; i > 0; i-- {
		if !r.Fire.Before(runs[i].begin()) {
			return i
		}
	}
	return 0
}

// assignIdle assigns each idle session to the first test run that had not ended when the session
// opened.
func assignIdle(runs []Run, idle []IdleFile) [][]IdleFile {
	byRun := make([][]IdleFile, len(runs))
	for _, f := range idle {
		for i := range runs {
			if !f.Opened.After(runs[i].end()) {
				byRun[i] = append(byRun[i], f)
				break
			}
		}
	}
	return byRun
}

// A jobLog holds the expected fire times and the actual executions of one job in a test run.
type jobLog struct {
	id      string
	plan    *plan    // nil if the test run does not list the job
	records []Record // sorted by start time
}

// explained reports whether r is a manual trigger or has a fire time that is in the plan.
func (s *jobLog) explained(r *Record) bool {
	return !r.Nominal.IsZero() || s.plan != nil && s.plan.has(r.Fire)
}

// groups sorts the records by fire time, attempt and start time, and groups the neighbors for which
// same is true.
func (s *jobLog) groups(same func(a, b *Record) bool) [][]Record {
	sorted := slices.Clone(s.records)
	slices.SortStableFunc(sorted, func(a, b Record) int {
		return cmp.Or(a.Fire.Compare(b.Fire), cmp.Compare(a.Attempt, b.Attempt), a.Start.Compare(b.Start))
	})
	var groups [][]Record
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && same(&sorted[0], &sorted[n]) {
			n++
		}
		groups = append(groups, sorted[:n:n])
		sorted = sorted[n:]
	}
	return groups
}

func sortByStart(records []Record) {
	slices.SortStableFunc(records, func(a, b Record) int {
		return cmp.Or(a.Start.Compare(b.Start), cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line))
	})
}
