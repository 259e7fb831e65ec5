package core

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Progress is the part of a job's state that determines which fire times still have to run.
//
// Progress is exported and imported with the job, so that the imported job keeps its [Skip]
// requests and does not repeat finished runs. See [JobStatus.Progress] and [PutOptions.Progress].
type Progress struct {
	Runs  int       `json:"runs,omitempty"`  // scheduled runs that count towards Job.MaxRuns
	Fired time.Time `json:"fired,omitzero"`  // a one-off's fire time, once it has started or was skipped
	Due   time.Time `json:"due,omitzero"`    // a one-off's fire time, while it is overdue and has not started; for a task, until it has finished
	Skips []Skip    `json:"skips,omitempty"` // skip requests that reach into the future
}

// A Skip is a request to skip the fire times in a range. Both ends are inclusive.
type Skip struct {
	From    time.Time `json:"from"`
	Through time.Time `json:"through"`
	Reason  string    `json:"reason,omitempty"` // the first 100 bytes
}

// IsZero reports whether p is empty, in which case an export omits it.
func (p Progress) IsZero() bool {
	return p.Runs == 0 && p.Fired.IsZero() && p.Due.IsZero() && len(p.Skips) == 0
}

// Validate checks p. It returns one [*FieldError] for each problem, combined with [errors.Join].
func (p Progress) Validate() error {
	var c validator
	c.within("progress.runs", p.Runs, 0, 1<<40)
	if len(p.Skips) > maxSkips {
		c.field("progress.skips", fmt.Sprintf("the list has %d entries", len(p.Skips)), fmt.Sprintf("use at most %d", maxSkips))
	}
	if slices.ContainsFunc(p.Skips, func(k Skip) bool { return k.From.Unix() <= 0 || k.Through.Before(k.From) || k.Through.Unix() > maxFire }) {
		c.field("progress.skips", "a range is empty or outside the years 1970 to 9999", "set both from and through, with from no later than through")
	}
	return errors.Join(c...)
}

func progressOf(sp *spec, st *state, now micros) Progress {
	var p Progress
	queued := 0 // scheduled runs that have not started; these are not exported
	for i := range st.Runs {
		if st.Runs[i].fresh() && !st.Runs[i].manual() {
			queued++
		}
	}
	if sp.MaxRuns > 0 {
		p.Runs = max(0, int(st.Claimed)-queued) //nolint:gosec // a count
	}
	for _, r := range st.skips(now).Ranges {
		p.Skips = append(p.Skips, Skip{From: r.From.time(), Through: r.Through.time(), Reason: r.Reason})
	}
	at := sp.oneOff()
	switch {
	case at == 0 || len(p.Skips) > 0:
	case queued > 0 || st.Cursor == at && at <= now, sp.IsTask() && st.taskStillDue(sp):
		p.Due = at.time()
	case at <= st.Last || st.Mode == modeEnabled && st.Cursor == 0 && at <= now:
		p.Fired = at.time()
	}
	return p
}

// taskStillDue reports whether a copy of the task in another store must run, however late that copy
// is created. A started attempt is repeated only if the task's recovery policy allows that.
func (st *state) taskStillDue(sp *spec) bool {
	if len(st.Runs) == 0 {
		return st.Cursor != 0
	}
	return sp.EveryPod == "" && slices.ContainsFunc(st.Runs, func(r run) bool {
		return r.Cancel == "" && r.Retired == nil && (r.Claim == "" || sp.Recover == RecoverRerun)
	})
}

// restoreProgress gives a newly created job the progress that it had in another store.
func (s *stepper) restoreProgress(next *spec, p *Progress) {
	if p == nil {
		return
	}
	s.st.Claimed = uint64(p.Runs) //nolint:gosec // validated
	if at := next.oneOff(); at == microsOf(p.Fired) {
		s.st.Last = max(s.st.Last, at)
	}
	var k skips
	for _, r := range p.Skips {
		k.Ranges = append(k.Ranges, skipRange{From: microsOf(r.From), Through: microsOf(r.Through), Reason: firstBytes(r.Reason, maxName)})
	}
	s.st.Skips = &k
}
