package core

import "slices"

// lateOneOff is how far in the past the fire time of a new one-off job may be. It allows for the
// caller's latency and clock skew.
const lateOneOff = minute

// oneOff returns the only fire time of a one-off job, and 0 for any other job.
func (s *spec) oneOff() micros {
	if s.manual() {
		return 0
	}
	return s.sched.fixed()
}

// admitOneOff checks a put that changes the schedule or bounds of a one-off job. It reports whether
// to store the definition, and whether the fire time should still run.
func (s *stepper) admitOneOff(next *spec, e *event) (store, runs bool) {
	at, exists := next.oneOff(), s.exists()
	sameTime := exists && s.spec.oneOff() == at
	stillDue := !exists && e.source.progress != nil && microsOf(e.source.progress.Due) == at
	recent := !sameTime && s.env.Now-at <= lateOneOff || stillDue
	switch {
	case sameTime && at > s.env.Now, recent && at > s.st.Last:
		return true, true
	case e.source.past && (!recent || at == s.st.Last):
		return true, false
	case recent:
		s.ef.Err = &FieldError{
			Field:   "schedule",
			Problem: "the time " + at.time().Format(timeLayout) + " is not later than the job's previous fire time (" + s.st.Last.time().Format(timeLayout) + ")",
			Remedy:  "specify a later time, or use a different job ID",
		}
	case !exists && !e.create && s.env.Now-at >= next.retention():
		s.ef.Past = at // not an error: programs put their jobs on every start, and this job may have run and expired
	default:
		s.ef.Err = &FieldError{Field: "schedule", Problem: at.time().Format(timeLayout) + " is in the past", Remedy: "specify a later time, or run the job now"}
	}
	return false, false
}

// A retirement marks a claimed run whose job was re-created, or rescheduled as or from a one-off
// job. The current attempt finishes. No further attempt starts, because it would receive the
// payload of the new definition.
type retirement struct {
	reason string
	links  downstreamLinks // the downstream jobs of the replaced definition
}

// retire detaches the selected runs from the current definition, which is about to be replaced.
// Waiting runs are cancelled, and claimed runs are marked with a retirement.
func (s *stepper) retire(reason string, selected func(*run) bool) {
	if breakRetire {
		return
	}
	s.cancelWaiting(reason, selected)
	for i := range slices.Backward(s.st.Runs) {
		switch r := &s.st.Runs[i]; {
		case r.Retired != nil || !selected(r):
		case r.Claim == "":
			s.end(i, endedRun{Kind: Cancelled, End: s.env.Now, Reason: reason})
		default:
			r.Retired = &retirement{reason: reason, links: s.spec.links()}
		}
	}
}

// lastAttempt returns the reason why r must not be attempted again. It returns "" if the job's
// retry and recovery policies apply as usual.
func (s *stepper) lastAttempt(r *run) string {
	switch {
	case r.Retired != nil:
		return r.Retired.reason
	case s.st.Mode == modeDeleted:
		return "deleted"
	}
	return ""
}

// mustRun reports whether the job's scheduled fire time waits for earlier runs instead of being
// skipped as an overlap. This is true for a one-off job, which has no later fire time.
func (s *spec) mustRun() bool { return s.oneOff() != 0 && !breakOneOffWaits }
