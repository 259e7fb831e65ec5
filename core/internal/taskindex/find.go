package taskindex

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Cursor is a place in the due index. It precedes the entries with a later time, and those with
// the same time and a greater key.
type Cursor struct {
	Queue string // of the index; empty at the start and at the end of a search
	At    clock.Micros
	Key   string
}

// A Search selects tasks from the index.
type Search struct {
	State   State    // any but Paused and Finished, which the index does not list apart
	Queues  []string // the task queues to search, sorted
	Group   string   // if set, the search reads only the lanes of this group
	After   Cursor
	Limit   int
	Matches func(*Task) bool // must accept a task whose Queue is empty, if it can match
	Reveals func(*Task) bool // whether a cursor may name the task's key

	// Exhaustive, which needs the state Retrying, misses no task that stays in that state. See retrying.go.
	Exhaustive bool
}

// Bounds of one search.
const (
	findPage     = 200
	maxFindPages = 50
)

// Find returns the keys of the first matching tasks, and the cursor from which to continue. It may
// stop before it has found any. If a cursor must not name the last key, Find instead continues to
// the next due time, so the limit can be exceeded.
func (x *Index) Find(ctx context.Context, search *Search) (keys []string, next Cursor, err error) {
	ranges := x.rangesOf(search)
	if search.After.Queue != "" {
		i := slices.IndexFunc(ranges, func(q storetype.DueQuery) bool {
			severalRanges := search.Group != "" && q.Queue == keyspace.WaitingQueue
			return q.Queue == search.After.Queue && (!severalRanges || search.After.At.Time().Before(q.To))
		})
		ranges = ranges[max(i, 0):]
		if i >= 0 && !search.After.At.Time().Before(ranges[0].From) {
			ranges[0].From = search.After.At.Time()
			ranges[0].AfterKey = search.After.Key
		}
	}

	pages := 0
	for _, q := range ranges {
		for more := true; more; pages++ {
			size := max(findPage, min(search.Limit+1, storetype.MaxBatch))
			recs, err := x.read(ctx, q, size)
			if err != nil {
				return nil, Cursor{}, err
			}
			found := len(keys)
			for i := range recs {
				task := Describe(&recs[i], x.now)
				at := clock.FromTime(recs[i].Due)
				switch {
				case (pages >= maxFindPages || len(keys) >= search.Limit && next.Key == "") && !recs[i].Due.Equal(q.From):
					return keys, Cursor{Queue: q.Queue, At: at}, nil
				case !search.selects(&task, q.Queue): // left out
				case len(keys) >= search.Limit && next.Key != "":
					return keys, next, nil
				default:
					keys = append(keys, recs[i].Key)
					next = Cursor{Queue: q.Queue, At: at}
					if search.Reveals(&task) {
						next.Key = task.Key
					}
				}
				q.From = recs[i].Due
				q.AfterKey = recs[i].Key
			}

			more = len(recs) == size
			switch {
			case !more || q.Queue != keyspace.WaitingQueue:
			case search.Exhaustive:
				x.skipReadyTasks(&q)
			case found == len(keys):
				x.skipInLine(&q, recs, search)
			}
		}
	}
	return keys, Cursor{}, nil
}

func (s *Search) selects(task *Task, indexQueue string) bool {
	unreadableFailure := task.State == 0 && indexQueue == keyspace.FailedQueue
	mayHaveGroup := s.State == Waiting && task.State == Ready // only a lane shows the group
	return unreadableFailure || (task.State == s.State || mayHaveGroup) && s.Matches(task)
}

// rangesOf returns the ranges of the index that can hold the tasks of a search.
func (x *Index) rangesOf(search *Search) []storetype.DueQuery {
	if search.Exhaustive {
		return rangesOfRetries(search)
	}
	lanes := linesFrom(lane.FirstPlainLine)
	end := clock.MaxInstant
	switch search.State { //nolint:exhaustive // the other states can be anywhere
	case Failed:
		return []storetype.DueQuery{between(keyspace.FailedQueue, 0, clock.MaxInstant)}
	case Waiting:
		lanes.From = lane.FirstGroupLine.Start().Time()
		end = x.now + 1
	case Ready:
		lanes.To = lane.FirstGroupLine.Start().Time()
		end = x.now + 1
	case Running:
		lanes.From = lane.FirstGroupLine.Start().Time() // only ordered tasks stay in their lanes
		end = x.now + 2*clock.FromDuration(step.MaxSessionTTL)
	}

	lines := []storetype.DueQuery{lanes}
	if search.Group != "" {
		lines = linesOfGroup(search.Group, search.Queues)
	}
	var ranges []storetype.DueQuery
	for _, queue := range search.Queues {
		ranges = append(ranges, between(queue, 0, end))
	}
	if search.State == Running {
		return append(ranges, lines...)
	}
	return append(lines, ranges...) // the lanes hold the tasks that are due first
}

// skipInLine moves q past the part of a long line that cannot match. page had no match, and q
// starts after it.
func (x *Index) skipInLine(q *storetype.DueQuery, page []storetype.Record, search *Search) {
	last := &page[len(page)-1]
	position := clock.FromTime(last.Due)
	line := lane.LineAt(position)
	if lineOf(&page[len(page)/2]) != line {
		return
	}

	task := Describe(last, x.now)
	otherLane := !slices.Contains(search.Queues, task.Queue)
	isDue := lane.TimeAt(position, x.now) <= x.now
	switch {
	case task.State == 0:
		return
	case otherLane, search.State == Running, !isDue && !task.State.Due() && search.State.Due(): // a ticket can be ahead
		position = lane.NextHead(position, x.now)
	case isDue && !search.State.Due() && position < line.Position(x.now):
		position = line.Position(x.now)
	default:
		return
	}
	q.From = position.Time()
	q.AfterKey = ""
}
