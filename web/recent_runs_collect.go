package web

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A runPosition is the place of a run in the list of recent runs, and serves as the cursor.
type runPosition struct {
	ended int64 // in milliseconds, the precision of a summary; the maximum for a live run
	fire  int64 // in microseconds
	job   string
}

func positionOf(o *core.Outcome) runPosition {
	p := runPosition{ended: o.Ended.UnixMilli(), fire: o.Fire.UnixMicro(), job: o.Job}
	if o.Kind == 0 {
		p.ended = math.MaxInt64
	}
	return p
}

// compare sorts the live runs first, and then the newest outcomes.
func (p runPosition) compare(other runPosition) int {
	return cmp.Or(cmp.Compare(other.ended, p.ended), cmp.Compare(other.fire, p.fire), strings.Compare(p.job, other.job))
}

func (p runPosition) String() string { return fmt.Sprintf("%d,%d,%s", p.ended, p.fire, p.job) }

// parseRunPosition parses a cursor. An empty cursor precedes all runs.
func parseRunPosition(text string) (runPosition, error) {
	if text == "" {
		return runPosition{ended: math.MaxInt64, fire: math.MaxInt64}, nil
	}
	endedText, rest, _ := strings.Cut(text, ",")
	fireText, job, _ := strings.Cut(rest, ",")
	ended, badEnd := strconv.ParseInt(endedText, 10, 64)
	fire, badFire := strconv.ParseInt(fireText, 10, 64)
	if badEnd != nil || badFire != nil || job == "" {
		return runPosition{}, invalidCursor(text)
	}
	return runPosition{ended: ended, fire: fire, job: job}, nil
}

// A runCandidate is a run that may belong on the page.
type runCandidate struct {
	position runPosition
	outcome  *core.Outcome // may belong to a snapshot, and must not be modified
	state    string        // set for a live run
	partial  bool          // the details must be read from the job's history
}

// maxCandidates is the number of runs that one request examines. It exceeds the largest page.
const maxCandidates = 2000

// A runCollector keeps the first candidates that follow a cursor. It does not read the store.
type runCollector struct {
	filter    *runFilter
	after     runPosition
	incidents map[core.Trigger]*core.Outcome // those that no added job has in its history

	candidates []runCandidate
	truncated  bool // later candidates were dropped
}

func newRunCollector(x *snapshot, filter *runFilter, after runPosition) *runCollector {
	c := &runCollector{filter: filter, after: after, incidents: map[core.Trigger]*core.Outcome{}}
	for i := range slices.Backward(x.incidents) {
		if o := &x.incidents[i]; filter.matchesJob(o.Job) {
			c.incidents[o.Trigger] = o
		}
	}
	return c
}

// addJob adds the runs of a job. The function isPartial reports whether an outcome lacks details.
func (c *runCollector) addJob(j *core.JobStatus, isPartial func(*core.Outcome) bool) {
	if !c.filter.matchesJob(j.ID) {
		return
	}
	for i := range j.Pending {
		o := outcomeSoFar(&j.Pending[i])
		delete(c.incidents, o.Trigger) // the run has ended since its job was read
		c.add(runCandidate{position: positionOf(o), outcome: o, state: j.Pending[i].State.String()})
	}
	for i := range j.Recent {
		o := &j.Recent[i]
		run := runCandidate{position: positionOf(o), outcome: o, partial: isPartial(o)}
		// An incident saves a read, but lacks the output of a failure and the details of a manual run.
		if incident := c.incidents[o.Trigger]; run.partial && incident != nil && incident.Error == "" && !explain.IsManual(o.Fire) {
			run.outcome, run.partial = incident, false
		}
		delete(c.incidents, o.Trigger)
		c.add(run)
	}
}

// summaryIsPartial reports whether an outcome in a listing of jobs can lack a part of its row. Most
// runs are scheduled successes, which therefore cost no read.
func summaryIsPartial(o *core.Outcome) bool {
	return o.Kind != core.Succeeded || explain.IsManual(o.Fire)
}

func (c *runCollector) add(run runCandidate) {
	switch {
	case run.position.compare(c.after) <= 0:
	case c.truncated && run.position.compare(c.candidates[maxCandidates-1].position) > 0:
	case run.partial && c.filter.mayMatch(run.outcome), !run.partial && c.filter.matches(run.outcome):
		c.candidates = append(c.candidates, run)
		if len(c.candidates) == 2*maxCandidates {
			c.trim()
		}
	}
}

func (c *runCollector) trim() {
	slices.SortFunc(c.candidates, func(a, b runCandidate) int { return a.position.compare(b.position) })
	if len(c.candidates) > maxCandidates {
		c.candidates, c.truncated = c.candidates[:maxCandidates], true
	}
}

// finish adds the remaining incidents, and sorts the candidates.
func (c *runCollector) finish() {
	for _, o := range c.incidents {
		c.add(runCandidate{position: positionOf(o), outcome: o})
	}
	c.trim()
}
