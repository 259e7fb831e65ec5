package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

const (
	repeatInterval = time.Minute // time between two summaries of the same failures
	loggedRepeats  = 10          // failures of one series in an interval that are logged in full
	maxSeries      = 1000        // series that a pod tracks, besides those of otherHandlers

	// otherHandlers names the series of all tasks for which there is no room.
	otherHandlers = keyspace.TaskMark
)

// A seriesKey identifies failures that are summarized together. Each job has its own series, so
// that a flood of other failures cannot hide it.
type seriesKey struct {
	name    string              // a job's ID, or the part that the job IDs of a handler's tasks share
	outcome jobtype.OutcomeKind // zero for retries
}

// A series counts the failures of the current interval.
type series struct {
	seen    int
	flooded bool // the previous interval exceeded loggedRepeats, so nothing is logged in full
	omitted int
	latest  jobtype.Event // the latest omitted failure
}

// repeats finds the failures that the log replaces with summaries. The zero value is ready to use.
type repeats struct {
	series map[seriesKey]*series
}

// observe counts an event if it is a failure, and marks it if a summary will stand for it.
func (r *repeats) observe(event *jobtype.Event) {
	retried := event.Kind == jobtype.EventRetry && !event.Tried.Snoozed
	unsuccessful := event.Kind == jobtype.EventEnded && event.Outcome.Kind != jobtype.Succeeded
	failed := unsuccessful && (!event.ByRequest || event.Outcome.Kind != jobtype.Cancelled)
	if !retried && !failed {
		return
	}
	s := r.seriesOf(event)
	if s == nil {
		return
	}
	s.seen++
	if s.flooded || s.seen > loggedRepeats {
		s.omitted++
		s.latest = *event
		event.Summarized = true
	}
}

// seriesOf returns the series of a failure. It returns nil for a job that cannot be tracked.
func (r *repeats) seriesOf(event *jobtype.Event) *series {
	key := seriesKey{name: event.Trigger.Job}
	if event.Kind == jobtype.EventEnded {
		key.outcome = event.Outcome.Kind
	}
	family, _, isTask := strings.Cut(key.name, keyspace.TaskMark)
	if isTask {
		key.name = family + keyspace.TaskMark
	}
	if r.series[key] == nil && len(r.series) >= maxSeries {
		if !isTask {
			return nil
		}
		key.name = otherHandlers
	}

	if r.series[key] == nil {
		r.series = lazymap.Set(r.series, key, &series{})
	}
	return r.series[key]
}

// endInterval returns a summary for each series with omitted failures. It forgets the series that
// have calmed down.
func (r *repeats) endInterval() []jobtype.Event {
	byName := func(a, b seriesKey) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.outcome, b.outcome))
	}
	var summaries []jobtype.Event
	for _, key := range slices.SortedFunc(maps.Keys(r.series), byName) {
		s := r.series[key]
		if s.omitted > 0 {
			summary := s.latest
			summary.Kind = jobtype.EventRepeated
			summary.Count = s.omitted
			summaries = append(summaries, summary)
		}
		if s.seen > loggedRepeats {
			*s = series{flooded: true}
		} else {
			delete(r.series, key)
		}
	}
	return summaries
}
