package core

import "time"

// isMisfire reports whether fire time f is late enough to be a misfire. due is f plus its jitter.
func (s *stepper) isMisfire(f, due micros) bool {
	late := s.env.Now - due
	if s.spec.Misfire.After == 0 && late <= minMisfireAfter || s.st.Transit.excuses(due) {
		return false // fast path that avoids evaluating the schedule
	}
	return late > s.spec.misfireAfter(f) && (s.spec.Misfire != Misfire{} || !s.spec.IsTask()) // an imported RunWith run never expires
}

// misfire applies the job's misfire policy when the fire time at the cursor is a misfire. With the
// "once" policy, only the latest due fire time runs, whether or not it is itself a misfire.
//
// If run is true, the caller should run the fire time at the cursor. If again is true, some fire
// times were skipped, and the caller should check the cursor again. If both are false, the step's
// budget has run out.
func (s *stepper) misfire() (run, again bool) {
	m := &s.spec.Misfire
	cutoff := s.env.Now - s.spec.misfireAfter(s.st.Cursor) - 1 // fire times due by this time are misfires
	missed := cutoff
	if m.Mode == MisfireOnce {
		missed = s.env.Now
	}
	last, n := s.spec.countDue(s.st.Cursor, missed, s.budget)
	more := n > 0 && n >= s.budget && s.spec.sched.stride() == 0
	keep := m.runLimit()
	if drop := n - keep; drop > 0 {
		if keep > 0 {
			last = s.spec.nthAfter(s.st.Cursor, drop-1)
		}
		s.skipRange(last, drop, SkippedMisfire, "")
		return false, !more
	}
	if more { // the budget ran out before the newest fire times were found
		s.budget = 0
		return false, false
	}
	if until := s.misfireMaxAge(); s.env.Now-s.spec.dueAt(s.st.Cursor) >= until {
		last, n := s.spec.countDue(s.st.Cursor, min(s.env.Now-until, cutoff), s.budget)
		s.skipRange(last, n, SkippedMisfire, "too old to run")
		return false, true
	}
	return true, false
}

// misfireMaxAge returns the age at which the misfire at the cursor is skipped as too old to run.
func (s *stepper) misfireMaxAge() micros {
	m := &s.spec.Misfire
	due := s.spec.dueAt(s.st.Cursor)
	until := toMicros(m.Until)
	switch {
	case until > 0:
		return until
	case m.Mode == MisfireOnce:
		until = day
		if next := s.spec.next(s.st.Cursor); next != 0 {
			until = min(until, s.spec.dueAt(next)-due)
		}
		return until
	}
	return day
}

// MisfireAfter returns how late the run for the given fire time can be before it counts as a
// misfire. If the job sets [Misfire.After], the result is that value. Otherwise, the result depends
// on the interval between the job's fire times.
func (j *Job) MisfireAfter(fire time.Time) time.Duration {
	return newSpec(*j, 0).misfireAfter(microsOf(fire)).duration()
}

// The default for [Misfire.After] is three times the job's interval, clamped to the limits below.
// With a fixed default of one minute, a job that fires every second would run sixty times after an
// outage. With a default below a few seconds, every brief stall of the store would skip fire times.
const (
	misfireIntervals = 3
	minMisfireAfter  = 5 * second
	maxMisfireAfter  = minute
)

// misfireAfter returns how late fire time f can be before it counts as a misfire.
func (s *spec) misfireAfter(f micros) micros {
	if s.Misfire.After != 0 {
		return toMicros(s.Misfire.After)
	}
	next := microsOf(s.sched.Next(f.time()))
	if next == 0 {
		return maxMisfireAfter
	}
	return max(minMisfireAfter, min(misfireIntervals*(next-f), maxMisfireAfter))
}
