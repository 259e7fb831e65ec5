package web

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	daySpan        = 24 * time.Hour
	binSpan        = 10 * time.Minute
	lateBy         = time.Minute // a run that starts more than this long after its due time is marked late
	steadyInterval = 20 * time.Minute
)

// dayStart returns the default start of the timeline. Most of the 24 hours lie in the past, where
// there are outcomes to show.
func dayStart(now time.Time) time.Time { return now.Truncate(time.Hour).Add(-17 * time.Hour) }

// A dayResponse is the timeline of 24 hours.
type dayResponse struct {
	From   time.Time      `json:"from"`
	To     time.Time      `json:"to"`
	Lanes  []lane         `json:"lanes"`
	Others int            `json:"others"` // number of jobs without a lane
	Hidden int            `json:"hidden"` // number of jobs that had problems but have no lane
	Wrong  int            `json:"wrong"`  // total number of jobs that had problems
	Gaps   []gap          `json:"gaps"`
	Off    []commonDayOff `json:"off"`  // excluded dates that affect at least one job
	Bins   []int          `json:"bins"` // number of fire times in each ten-minute bin
	Bad    map[string]int `json:"bad"`  // number of failures, by bin index

	Census *censusResponse `json:"census,omitempty"`
}

// A lane is one job's row in the timeline.
type lane struct {
	Job    string       `json:"job"`
	State  string       `json:"state"`
	Steady bool         `json:"steady,omitempty"` // the job fires so often that only its problems are drawn
	Signs  []marker     `json:"signs"`
	Paused *core.Paused `json:"paused,omitempty"`
	Since  time.Time    `json:"since,omitzero"` // earliest time at which the job is known to have existed

	// The job's most urgent open problem, if that reaches into the period.
	ProblemKind health.Kind     `json:"problem_kind,omitempty"`
	Severity    health.Severity `json:"severity,omitempty"`

	at    int // index of the job in the snapshot
	rank  int // lanes with a higher rank are chosen first
	first time.Time
}

// A marker is one fire time in a lane, with the start, end and outcome of its run.
type marker struct {
	Fire  time.Time `json:"fire"`
	Start time.Time `json:"start,omitzero"`
	End   time.Time `json:"end,omitzero"`
	Kind  string    `json:"kind"` // an outcome kind, "skipped" (on request), "running", "ahead" (upcoming) or "off" (excluded date)
	Count int       `json:"count,omitempty"`
	Late  int64     `json:"late_ms,omitempty"`
	Text  string    `json:"text,omitempty"` // name of the excluded date
}

// These ranks decide which lanes are shown. Jobs without problems rank below all of them, and among
// those, jobs that fire less often rank higher.
const (
	rankOther  = 1
	rankPaused = 2
	rankLate   = 3
	rankWrong  = 4
	rankSevere = 5 // the job has a severe problem now
)

// A period is a half-open time interval.
type period struct{ from, to time.Time }

func (p period) has(t time.Time) bool { return !t.Before(p.from) && t.Before(p.to) }

// timeline builds the 24-hour timeline that starts at from, with at most limit lanes. It prefers
// jobs with open problems or unusual outcomes, followed by jobs that fire rarely.
func (x *snapshot) timeline(from time.Time, limit int) *dayResponse {
	p := period{from, from.Add(daySpan)}
	d := &dayResponse{From: p.from, To: p.to, Gaps: x.gaps(p), Off: []commonDayOff{}, Bins: x.bins(p), Bad: x.badBins(p)}
	d.Census, d.Hidden = x.censusNote(), x.unlistedFailures(p)
	d.Wrong = d.Hidden
	var all []lane
	off := excludedBetween(x.Calendars, p.from, p.to)
	problems := x.openProblems(p)
	for i := range x.Jobs {
		j := &x.Jobs[i]
		excluded := off.of(&j.Job, period{explain.Later(p.from, x.knownSince(j)), p.to})
		d.addExcluded(excluded)
		if l, ok := x.lane(i, p, d.Gaps, excluded, problems[j.ID]); ok {
			if l.rank >= rankLate {
				d.Wrong++
			}
			all = append(all, l)
		}
	}
	slices.SortStableFunc(all, func(a, b lane) int { return cmp.Compare(b.rank, a.rank) })
	// A few lanes of healthy jobs are enough to show the day's pattern.
	if n := slices.IndexFunc(all, func(l lane) bool { return l.rank <= 0 }); n >= 0 {
		limit = min(limit, max(shownLane, n+4))
	}
	limit = min(limit, len(all))
	d.Others = x.jobCount() - limit
	for _, l := range all[limit:] {
		if l.rank >= rankLate {
			d.Hidden++
		}
	}
	d.Lanes = orEmpty(all[:limit])
	for i := range d.Lanes {
		x.addUpcoming(&d.Lanes[i], p)
	}
	slices.SortStableFunc(d.Lanes, func(a, b lane) int { return cmp.Or(a.first.Compare(b.first), cmp.Compare(a.Job, b.Job)) })
	return d
}

// openProblems returns, by job, the most urgent of the current problems that reach into p. Some of
// them, such as a blocked join, leave no outcome.
func (x *snapshot) openProblems(p period) map[string]*health.Problem {
	open := map[string]*health.Problem{}
	for i := range x.problems {
		problem := &x.problems[i]
		overlaps := !x.Now.Before(p.from) && orTime(problem.Since, x.Now).Before(p.to)
		if !overlaps || problem.Kind.Area() != health.AreaJobs {
			continue
		}
		if other := open[problem.Subject]; other == nil || problem.IsSevere() && !other.IsSevere() {
			open[problem.Subject] = problem
		}
	}
	return open
}

// lane builds the lane of the i-th job from its past and live runs and its open problem, which may be
// nil. It returns false if there is nothing to show.
func (x *snapshot) lane(i int, p period, gaps []gap, excluded []excludedDay, problem *health.Problem) (lane, bool) {
	j, state := &x.Jobs[i], &x.health[i]
	if problem == nil && len(j.Recent)+len(j.Pending)+len(excluded) == 0 && !p.has(j.Next) {
		return lane{}, false
	}
	every := x.interval(i)
	l := lane{Job: j.ID, State: state.State, Paused: j.Paused, Steady: every > 0 && every < steadyInterval, at: i, first: j.Next}
	l.Since = x.knownSince(j)
	if problem != nil {
		l.setProblem(problem)
	}
	seen := map[int64]bool{}
	past := x.outcomesOf(j)
	if j.EveryPod != "" { // if the runs of one fire time differ between pods, draw a failed one
		slices.SortStableFunc(past, func(a, b *core.Outcome) int { return cmp.Compare(rankOf(a), rankOf(b)) })
	}
	for _, o := range past {
		if (p.has(o.Fire) || p.has(o.Ended)) && !seen[o.Fire.UnixMilli()] {
			seen[o.Fire.UnixMilli()] = true
			l.add(j, o, gaps)
		}
	}
	for k := range j.Pending {
		r := &j.Pending[k]
		runs := r.State == core.RunStarted || r.State == core.RunClaimed
		if runs && p.has(x.Now) && (!l.Steady || x.Now.Sub(r.Claimed) > 5*time.Minute) {
			l.Signs = append(l.Signs, marker{Fire: r.Fire, Start: r.Claimed, End: x.Now.Truncate(time.Minute), Kind: health.StateRunning})
		}
	}
	l.addExcluded(excluded)
	slices.SortFunc(l.Signs, func(a, b marker) int { return a.Fire.Compare(b.Fire) })
	if l.Steady {
		l.Signs = mergeMarkers(l.Signs, every)
	}
	if problem == nil && len(l.Signs) == 0 && (l.Steady || !p.has(j.Next)) {
		return lane{}, false
	}
	if len(l.Signs) > 0 {
		l.first = l.Signs[0].Fire
	}
	if !l.Steady && l.rank == 0 {
		l.rank = -int(daySpan/max(every, time.Minute)) - 1
		switch {
		case j.Paused != nil:
			l.rank = rankPaused
		case len(l.Signs) == 0:
			l.rank -= 50
		}
	}
	return l, true
}

func (l *lane) setProblem(problem *health.Problem) {
	l.ProblemKind, l.Severity = problem.Kind, problem.Severity
	l.rank = rankLate
	if problem.IsSevere() {
		l.rank = rankSevere
	}
}

// rankOf returns a sort key that puts failures first and successes last.
func rankOf(o *core.Outcome) int {
	switch {
	case explain.Bad(o.Kind):
		return 0
	case o.Kind != core.Succeeded:
		return 1
	}
	return 2 //nolint:mnd // lowest rank
}

// kindSkipped is the marker kind of a fire time that a user skipped.
const kindSkipped = "skipped"

func kindOf(o *core.Outcome) string {
	if o.OnRequest() {
		return kindSkipped
	}
	return o.Kind.String()
}

// add adds a marker for an outcome and updates the lane's rank.
func (l *lane) add(j *core.JobStatus, o *core.Outcome, gaps []gap) {
	g := marker{Fire: o.Fire, Start: o.Started, End: o.Ended, Kind: kindOf(o), Count: o.Count}
	skipped := o.Kind == core.SkippedMisfire || o.Kind == core.SkippedOverlap
	if skipped {
		g.Start, g.End = time.Time{}, orTime(o.Through, o.Fire)
	} else if late := o.Started.Sub(j.Due(o.Fire)); !o.Started.IsZero() && (o.Nominal.IsZero() || j.EveryPod != "" && o.Cause <= core.CauseMisfire) && late > lateBy {
		g.Late = late.Milliseconds()
	}
	inGap := slices.ContainsFunc(gaps, func(g gap) bool { return period{g.From, g.To}.has(o.Fire) })
	switch {
	case o.Kind == core.SkippedMisfire && l.Steady && inGap:
		return // the gap is drawn once for all jobs
	case explain.Bad(o.Kind), o.Kind == core.SkippedMisfire && !o.OnRequest():
		l.rank = max(l.rank, rankWrong)
	case g.Late > 0:
		l.rank = max(l.rank, rankLate)
	case o.Kind != core.Succeeded:
		l.rank = max(l.rank, rankOther)
	}
	if !l.Steady || o.Kind != core.Succeeded && o.Kind != core.SkippedOverlap || g.Late > 0 {
		l.Signs = append(l.Signs, g)
	}
}

// addUpcoming adds markers for the job's future fire times.
func (x *snapshot) addUpcoming(l *lane, p period) {
	l.Signs = orEmpty(l.Signs)
	if l.Steady {
		return
	}
	for t := range explain.Upcoming(&x.Jobs[l.at], explain.Later(x.Now, p.from).Add(time.Microsecond)) {
		if !t.Before(p.to) {
			return
		}
		l.Signs = append(l.Signs, marker{Fire: t, Kind: "ahead"})
	}
}

// mergeMarkers merges adjacent markers of the same kind.
func mergeMarkers(all []marker, every time.Duration) []marker {
	var out []marker
	for _, s := range all {
		if n := len(out); n > 0 {
			if p := &out[n-1]; p.Kind == s.Kind && s.Fire.Sub(orTime(p.End, p.Fire)) < 3*every {
				p.End, p.Count = s.End, max(p.Count, 1)+max(s.Count, 1)
				continue
			}
		}
		out = append(out, s)
	}
	return out
}

func pointers(all []core.Outcome) []*core.Outcome {
	list := make([]*core.Outcome, len(all))
	for i := range all {
		list[i] = &all[i]
	}
	return list
}

// orTime returns a, or b if a is zero. It replaces cmp.Or, which misses zero times that have a
// location.
func orTime(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	return a
}
