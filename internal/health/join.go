package health

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A JoinWait describes a job's wait for the upstream jobs that it requires.
type JoinWait struct {
	Blocked bool   // the wait needs attention
	Problem string // the missing jobs and their states, starting with those that need attention
	Remedy  Remedy // empty unless Blocked is true

	// Unsettled is true if a wait that is not blocked may soon be blocked again. A notifier should
	// not report a recovery yet.
	Unsettled bool

	Missing   []MissingJob
	WindowEnd time.Time // of the newest round; zero if there is no time window or no success

	causedBy string // the failing job that blocks the join, if any
}

// Join describes the wait of j. It returns nil if j waits for no upstream job.
func (x *Judge) Join(j *core.JobStatus) *JoinWait {
	if j.Join == nil || len(j.Join.Missing) == 0 || j.Deleted || j.Problem != "" {
		return nil
	}
	w := &JoinWait{Unsettled: x.hasRoundInProgress(j)}
	for _, id := range j.Join.Missing {
		m := x.missingJob(j, id)
		w.Missing = append(w.Missing, m)
		w.Unsettled = w.Unsettled || m.active || m.unknown
	}
	if len(j.Join.Succeeded) > 0 && j.RequiresWithin > 0 {
		w.WindowEnd = j.Join.Succeeded[0].Nominal.Add(j.RequiresWithin)
	}
	if w.isLastRound(j) {
		for i := range w.Missing {
			w.Missing[i].remedy = Remedy{}
		}
	}
	w.summarize(x.windowObstacle(j))
	return w
}

// hasRoundInProgress reports whether work in progress keeps the rules about the time window from
// judging a join.
func (x *Judge) hasRoundInProgress(join *core.JobStatus) bool {
	busy := func(id string) bool { return x.Required[id] != nil && mayDeliver(x.Required[id]) }
	return join.RequiresWithin > 0 && (hasStandardRun(join) || slices.ContainsFunc(join.Requires, busy))
}

// isLastRound reports whether the job has been triggered, and all of its upstream jobs have finished
// since. That is the normal end of a join of one-off jobs.
func (w *JoinWait) isLastRound(j *core.JobStatus) bool {
	allFinished := !slices.ContainsFunc(w.Missing, func(m MissingJob) bool { return !m.finished })
	return allFinished && len(j.Join.Succeeded) == 0 && j.Counts.Fires > 0
}

// summarize sets Blocked, Problem and Remedy.
func (w *JoinWait) summarize(window Obstacle) {
	var blocking, others []string
	for _, m := range w.Missing {
		text := m.ID
		if !m.unknown {
			text += " (" + m.State + ")"
		}
		if !m.remedy.Exists() {
			others = append(others, text)
			continue
		}
		blocking = append(blocking, text)
		if w.Remedy.Exists() {
			w.Remedy = Advise(w.Remedy, "; ", m.remedy)
		} else {
			w.Remedy = m.remedy
		}
		if m.failing {
			w.causedBy = m.ID
		}
	}

	w.Problem = "waiting for " + explain.ListWords(slices.Concat(blocking, others))
	if !w.Remedy.Exists() && window.Exists() {
		w.Problem, w.Remedy = window.Cause, window.Remedy
	}
	w.Blocked = w.Remedy.Exists()
}

// applyJoin adds the wait of a join to the health of a job that is neither stalled nor failing.
func (x *Judge) applyJoin(j *core.JobStatus, l *Health) {
	w := x.Join(j)
	switch {
	case w == nil, l.State == StateStuck:
	case w.Blocked:
		l.State = StateBlocked
		l.Problem = w.Problem
		l.setRemedy(w.Remedy)
		l.Since = time.Time{}
	case l.State == StateWaiting && l.Problem == "":
		l.Problem = w.Problem
	}
}

// blockedJoin returns nil during a hold or a migration, when upstream jobs are expected to be late or absent.
func (x *Judge) blockedJoin(j *core.JobStatus) *Problem {
	w := x.Join(j)
	if w == nil || !w.Blocked || x.Migrating || x.OnHold(&j.Job) {
		return nil
	}
	return &Problem{Kind: JobBlocked, Severity: Severe, Cause: w.Problem, Remedy: w.Remedy, CausedBy: w.causedBy}
}
