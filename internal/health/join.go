package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/timetext"
)

// A JoinWait describes a job's wait for the upstream jobs that it requires.
type JoinWait struct {
	Blocked bool   // the wait needs attention
	Problem string // the missing jobs and their states, starting with those that need attention
	Remedy  string // empty unless Blocked is true

	// Unsettled is true if a wait that is not blocked may soon be blocked again. A notifier should
	// not report a recovery yet.
	Unsettled bool

	Missing      []MissingJob
	WindowEnd    time.Time // of the newest round; zero if there is no time window or no success
	WindowMissed bool      // the window has ended, and a missing job is not running
}

// Join describes the wait of j. It returns nil if j waits for no upstream job.
func (x *Judge) Join(j *core.JobStatus) *JoinWait {
	if j.Join == nil || len(j.Join.Missing) == 0 || j.Deleted || j.Problem != "" {
		return nil
	}
	w := &JoinWait{}
	for _, id := range j.Join.Missing {
		m := x.missingJob(j, id)
		w.Missing = append(w.Missing, m)
		w.Unsettled = w.Unsettled || m.active || m.unknown
	}
	if len(j.Join.Succeeded) > 0 && j.RequiresWithin > 0 {
		w.WindowEnd = j.Join.Succeeded[0].Nominal.Add(j.RequiresWithin)
		w.WindowMissed = x.Now.After(w.WindowEnd) && slices.ContainsFunc(w.Missing, func(m MissingJob) bool { return !m.active })
		w.Unsettled = w.Unsettled || w.mayMissWindow(j)
	}
	if w.isLastRound(j) {
		for i := range w.Missing {
			w.Missing[i].remedy = ""
		}
	}
	w.summarize(j)
	return w
}

// mayMissWindow reports whether a missing job is not due within the time window, unless the join ran
// just before that window. Each new success opens a new window, which alone is not a recovery.
func (w *JoinWait) mayMissWindow(j *core.JobStatus) bool {
	since := j.Join.Succeeded[0].Nominal.Add(-j.RequiresWithin)
	ranLately := func(o core.Outcome) bool { return !o.Started.IsZero() && o.Ended.After(since) }
	if len(j.Pending) > 0 || slices.ContainsFunc(j.Recent, ranLately) {
		return false
	}
	return slices.ContainsFunc(w.Missing, func(m MissingJob) bool { return m.next.IsZero() || m.next.After(w.WindowEnd) })
}

// isLastRound reports whether the job has been triggered, and all of its upstream jobs have finished
// since. That is the normal end of a join of one-off jobs.
func (w *JoinWait) isLastRound(j *core.JobStatus) bool {
	allFinished := !slices.ContainsFunc(w.Missing, func(m MissingJob) bool { return !m.finished })
	return allFinished && len(j.Join.Succeeded) == 0 && j.Counts.Fires > 0
}

// summarize sets Blocked, Problem and Remedy.
func (w *JoinWait) summarize(j *core.JobStatus) {
	var blocking, others, remedies []string
	for _, m := range w.Missing {
		text := m.ID
		if !m.unknown {
			text += " (" + m.State + ")"
		}
		if m.remedy == "" {
			others = append(others, text)
			continue
		}
		blocking = append(blocking, text)
		remedies = append(remedies, m.remedy)
	}

	w.Problem = "waiting for " + explain.ListWords(slices.Concat(blocking, others))
	w.Remedy = strings.Join(remedies, "; ")
	if w.WindowMissed {
		w.Problem = "the " + timetext.Short(j.RequiresWithin) + " time window ended at " + explain.UTC(w.WindowEnd) + " while " + w.Problem
		w.Remedy = cmp.Or(w.Remedy, windowRemedy(j))
	}
	w.Blocked = w.Remedy != ""
}

func windowRemedy(j *core.JobStatus) string {
	first := j.Join.Succeeded[0]
	abridged := first.Received.IsZero() && first.Fire.Equal(first.Nominal)
	if abridged || first.Fire.Sub(first.Nominal) > time.Minute { // a manual run would count for the present
		return "backfill " + explain.ListWords(j.Join.Missing) + " for the same times as " + first.Job + " with belfry job backfill"
	}
	return "run all required jobs again, or start the job without them with belfry job run " + explain.ShellQuote(j.ID)
}

// applyJoin adds the wait of a join to the health of a job that is neither stalled nor failing.
func (x *Judge) applyJoin(j *core.JobStatus, l *Health) {
	w := x.Join(j)
	switch {
	case w == nil, l.State == StateStuck:
	case w.Blocked:
		l.State = StateBlocked
		l.Problem = w.Problem
		l.Remedy = w.Remedy
		l.Since = time.Time{}
	case l.State == StateWaiting && l.Problem == "":
		l.Problem = w.Problem
	}
}
