package taskindex

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// rangesOfRetries returns disjoint ranges that hold all retrying tasks of a search. The job queues come
// first, because a task moves from there to its lane while it waits.
func rangesOfRetries(search *Search) []storetype.DueQuery {
	var ranges []storetype.DueQuery
	for _, queue := range search.Queues {
		ranges = append(ranges, between(queue, 0, clock.MaxInstant))
	}
	if search.Group == "" {
		return append(ranges, linesFrom(lane.FirstPlainLine))
	}
	return append(ranges, linesOfGroup(search.Group, search.Queues)...)
}

// linesOfGroup returns sorted, disjoint ranges that hold the lanes of a group in the given queues.
func linesOfGroup(group string, queues []string) (merged []storetype.DueQuery) {
	var all []storetype.DueQuery
	for _, queue := range queues {
		all = append(all, lane.GroupQueries(queue, group)...)
	}
	slices.SortFunc(all, func(a, b storetype.DueQuery) int { return a.From.Compare(b.From) })
	for _, q := range all {
		last := len(merged) - 1
		switch {
		case last < 0 || q.From.After(merged[last].To):
			merged = append(merged, q)
		case q.To.After(merged[last].To):
			merged[last].To = q.To
		}
	}
	return merged
}

// skipReadyTasks moves q past the due entries at its start, unless they are in the line of a group. There,
// an ordered task keeps its old position while it waits for a retry, possibly behind another lane's backlog.
func (x *Index) skipReadyTasks(q *storetype.DueQuery) {
	position := clock.FromTime(q.From)
	line := lane.LineAt(position)
	present := line.Position(x.now)
	switch {
	case line >= lane.FirstGroupLine, position == present, lane.TimeAt(position, x.now) > x.now:
		return
	case position < present:
		q.From = present.Time()
	default: // the rest of the line is from before the wrap
		q.From = (line + 1).Start().Time()
	}
	q.AfterKey = ""
}
