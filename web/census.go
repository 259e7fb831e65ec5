package web

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A censusResponse marks a response as incomplete, and gives the age of its counts. Only a cluster
// with more than [admin.MaxSurvey] jobs has one.
type censusResponse struct {
	Jobs      int       `json:"jobs"`
	Counted   time.Time `json:"counted,omitzero"`    // when the count began; absent until the first count has finished
	Counting  bool      `json:"counting"`            // whether a pod keeps the counts up to date
	Truncated []string  `json:"truncated,omitempty"` // what the response does not cover completely

	LowerBounds  bool `json:"lower_bounds,omitempty"`  // a job list counts only the jobs that the request has read
	StoppedEarly bool `json:"stopped_early,omitempty"` // a search has not read all jobs, although its page has room
}

// These sorts of notable jobs appear in [admin.Census.Truncated], besides the names of job states.
const (
	sortUnusual  = "unusual"
	sortUpstream = "upstream"
)

// maxCensusNames mirrors package core's limit on the groups and the calendars in a census.
const maxCensusNames = 50

// censusNote returns nil if the snapshot holds all jobs.
func (x *snapshot) censusNote() *censusResponse {
	c := x.Survey.Census
	if c == nil {
		return nil
	}
	return &censusResponse{Jobs: c.Jobs, Counted: c.Counted, Counting: c.Counting, Truncated: slices.Clone(c.Truncated)}
}

// jobCount returns the number of jobs in the cluster.
func (x *snapshot) jobCount() int {
	if x.Survey.Census != nil {
		return x.Survey.Census.Jobs
	}
	return len(x.Jobs)
}

// holdsAll reports whether the snapshot of a large cluster holds every job in a notable state.
func (x *snapshot) holdsAll(state string) bool {
	if x.Survey.Census.Counted.IsZero() {
		return false // the first count has not reached every job yet
	}
	sorts := []string{health.StateRunning, sortUnusual}
	switch state {
	case health.StateUnserved:
		return !slices.ContainsFunc(x.OtherJobs(), func(c admintype.JobCount) bool {
			return c.Handler == "" && c.Waiting+c.Failing > 0 || x.AnyUnserved(&c)
		})
	case health.StateFailing, health.StatePaused, health.StateOverdue:
		sorts = []string{state}
	case health.StateUnreadable, health.StateSkipping:
		sorts = []string{sortUnusual}
	}
	return !slices.ContainsFunc(sorts, func(s string) bool { return slices.Contains(x.Survey.Census.Truncated, s) })
}

// unlistedFailures counts the jobs that failed in the period and that the snapshot of a large
// cluster does not hold.
func (x *snapshot) unlistedFailures(p period) (n int) {
	if x.Survey.Census == nil {
		return 0
	}
	for id, all := range x.byJob {
		if _, ok := x.find(id); !ok && slices.ContainsFunc(all, func(o *core.Outcome) bool { return explain.Bad(o.Kind) && (p.has(o.Fire) || p.has(o.Ended)) }) {
			n++
		}
	}
	return n
}
