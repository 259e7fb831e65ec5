package faults_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// A result holds the measurements of one fault: the figures in its table row and the details that
// the checks need.
type result struct {
	fires       int // fire times that the schedules define
	succeeded   int
	lost        int
	skipped     int
	reruns      int // executions with an attempt number above 1
	twice       int // triggers executed twice as the same attempt, or rerun against their policy
	unaccounted int // mismatches between the schedules, the job records and the execution log
	refused     int // completions rejected because they arrived too late

	repeats []evidence.Violation // details of twice

	before, during, after lateness
	gap                   time.Duration // longest period without a handler start, from just before the fault until recovery

	evidence     *evidence.Evidence
	violations   []evidence.Violation // violations other than duplicate executions
	settled      int                  // number of fire times after recovery
	absent       []string             // triggers due after recovery that were not executed
	stuck        []string             // jobs that never ran recoveryRuns consecutive fire times after recovery
	lostSessions []string             // sessions that their pods reported as lost
	lostRuns     []logEntry           // reports of lost runs
	refusals     []logEntry           // reports of refused completions, from processes that lost no session
}

// A lateness is a sorted list of delays between fire times and handler starts.
type lateness []time.Duration

// p99 returns the 99th percentile, or 0 if l is empty.
func (l lateness) p99() time.Duration { return percentile.Of(l, 99) }
func (l lateness) p50() time.Duration { return percentile.Of(l, 50) }

// collectResult compares the execution log with the job records, and compares both with the
// schedules.
func (s *testEnv) collectResult() *result {
	s.t.Helper()
	if err := evidence.WriteJobs(s.dir, s.expectedRuns()); err != nil {
		s.t.Fatal(err)
	}
	ev, err := evidence.Read(s.dir)
	if err != nil {
		s.t.Fatal(err)
	}
	r := &result{evidence: ev, lostSessions: lostSessions(s.all()...), lostRuns: logged(core.Lost.String(), s.all()...)}
	for _, p := range s.all() {
		refusals := logged("refused", p)
		r.refused += len(refusals)
		if len(lostSessions(p)) == 0 {
			r.refusals = append(r.refusals, refusals...)
		}
	}
	for _, v := range evidence.Check(ev, time.Now(), &evidence.Options{Skew: s.backend.earlyTolerance()}).Violations {
		switch v.Check {
		case evidence.CheckMissing, evidence.CheckSpread: // a fault may lose a run; the job records account for it
		case evidence.CheckTwice:
			r.twice++
			r.repeats = append(r.repeats, v)
		default:
			r.violations = append(r.violations, v)
		}
	}
	started := s.starts(ev, r)
	for i := range s.jobs {
		s.count(r, &s.jobs[i], started[s.jobs[i].ID])
	}
	return r
}

// starts returns the first start time of each trigger, by job and fire time. It also records
// reruns, lateness and the longest gap in r.
func (s *testEnv) starts(ev *evidence.Evidence, r *result) map[string]map[time.Time]time.Time {
	started := map[string]map[time.Time]time.Time{}
	for i := range ev.Executions {
		e := &ev.Executions[i]
		if e.Attempt > 1 {
			r.reruns++
		}
		fires := started[e.Job]
		if fires == nil {
			fires = map[time.Time]time.Time{}
			started[e.Job] = fires
		}
		if first, ok := fires[e.Fire]; !ok || e.Start.Before(first) {
			fires[e.Fire] = e.Start
		}
	}
	for _, fires := range started {
		for fire, start := range fires {
			phase := &r.during
			switch {
			case fire.Before(s.begin.Add(-faultMargin)):
				phase = &r.before
			case fire.After(s.end.Add(recoveryTime)):
				phase = &r.after
			}
			*phase = append(*phase, start.Sub(fire))
		}
	}
	for _, l := range []lateness{r.before, r.during, r.after} {
		slices.Sort(l)
	}
	r.gap = longestGap(ev.Executions, s.begin.Add(-faultMargin), s.end.Add(recoveryTime))
	return started
}

// longestGap returns the longest period between from and to in which no handler started.
func longestGap(all []evidence.Record, from, to time.Time) time.Duration {
	starts := []time.Time{to}
	for i := range all {
		if at := all[i].Start; at.After(from) && at.Before(to) {
			starts = append(starts, at)
		}
	}
	slices.SortFunc(starts, time.Time.Compare)
	longest := time.Duration(0)
	for _, at := range starts {
		longest, from = max(longest, at.Sub(from)), at
	}
	return longest
}

// count adds the counters of one job to r and checks them against the job's schedule and
// executions.
func (s *testEnv) count(r *result, js *core.JobStatus, started map[time.Time]time.Time) {
	well := s.recoveryTarget()
	fires := 0
	for f := js.Schedule.Next(js.NotBefore.Add(-time.Millisecond)); !f.After(js.NotAfter); f = js.Schedule.Next(f) {
		fires++
		if !f.After(well) {
			continue
		}
		r.settled++
		if _, ok := started[f]; !ok {
			r.absent = append(r.absent, core.Trigger{Job: js.ID, Fire: f}.String())
		}
	}
	if !s.recovered(started) {
		r.stuck = append(r.stuck, js.ID)
	}
	c := js.Counts
	wrong := difference(fires, int(c.Fires)) + int(c.Pending+c.Failed+c.TimedOut+c.Cancelled) + max(0, int(c.Succeeded)-len(started))
	if !s.losesWrites { // if the server lost data, an execution may have no outcome
		wrong += max(0, len(started)-int(c.Succeeded+c.Lost))
	}
	if !c.Balanced() {
		wrong++
	}
	if wrong > 0 {
		s.t.Logf("job %s: %d fire times and %d logged executions do not match the counters %+v", js.ID, fires, len(started), c)
	}
	r.fires += fires
	r.unaccounted += wrong
	r.succeeded += int(c.Succeeded)
	r.lost += int(c.Lost)
	r.skipped += int(c.SkippedMisfire + c.SkippedOverlap)
}

func difference(a, b int) int { return max(a-b, b-a) }

// String formats the result for the test log.
func (r *result) String() string {
	return fmt.Sprintf("%d fire times: %d succeeded, %d lost, %d skipped, %d reruns, %d twice, %d unaccounted, %d refused; late (p99) %v before, %v during, %v after; nothing started for %v",
		r.fires, r.succeeded, r.lost, r.skipped, r.reruns, r.twice, r.unaccounted, r.refused, r.before.p99(), r.during.p99(), r.after.p99(), r.gap)
}
