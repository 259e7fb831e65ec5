package taskindex

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// maxHeadEntries is how many entries of a line are searched for the first task of a lane.
const maxHeadEntries = 2000

// OrderedTasks returns the ordered tasks of a lane in the order in which they would start.
func (x *Index) OrderedTasks(ctx context.Context, id lane.ID) ([]Task, error) {
	recs, err := x.readRanges(ctx, id.Line().Queries(lane.Cursor{}, x.now), math.MaxInt)
	return x.orderedAmong(recs, id), err
}

// InFrontOf returns the key of the first ordered task in the lane of the task with the given key. It
// returns "" unless the given task waits behind that one.
func (x *Index) InFrontOf(ctx context.Context, key string) (string, error) {
	rec, err := x.client.FailFast().Get(ctx, storetype.GetQuery{Keys: []string{key}})
	if err != nil || !step.InLane(&rec[0]) {
		return "", err
	}
	task := Describe(&rec[0], x.now)
	if !task.Serial() || task.State == Running {
		return "", nil
	}

	first, err := x.firstOrdered(ctx, task.Lane(), task.place)
	if err != nil || first == nil || comparePlaces(first, &task) >= 0 {
		return "", err
	}
	return first.Key, nil
}

// firstOrdered returns the first ordered task of a lane, or nil if there is none up to the given time.
func (x *Index) firstOrdered(ctx context.Context, id lane.ID, until clock.Micros) (*Task, error) {
	head, err := x.readRanges(ctx, id.Line().Between(0, until+clock.Millisecond, x.now), maxHeadEntries)
	tasks := x.orderedAmong(head, id)
	if err != nil || len(tasks) == 0 {
		return nil, err
	}
	first, last := &tasks[0], &head[len(head)-1]
	position := clock.FromTime(last.Due)
	if len(head) < maxHeadEntries || id.Line().Position(first.place) != position {
		return first, nil
	}

	// The index sorts the entries of one millisecond by key, so any of the others can be the first.
	rest := lane.Query(position, position+1)
	rest.AfterKey = last.Key
	rest.Limit = storetype.MaxBatch
	for page, err := range storeio.IndexPages(ctx, x.client.Store, len(x.stripes), rest) {
		if err != nil {
			return nil, err
		}
		if tasks := x.orderedAmong(page, id); len(tasks) > 0 && comparePlaces(&tasks[0], first) < 0 {
			first = &tasks[0]
		}
	}
	return first, nil
}

// orderedAmong returns a lane's ordered tasks among some entries, sorted.
func (x *Index) orderedAmong(recs []storetype.Record, id lane.ID) (tasks []Task) {
	for i := range recs {
		if task := Describe(&recs[i], x.now); task.Ordered && task.Lane() == id {
			tasks = append(tasks, task)
		}
	}
	slices.SortFunc(tasks, func(a, b Task) int { return comparePlaces(&a, &b) })
	return tasks
}

func comparePlaces(a, b *Task) int { return placeOf(a).compare(placeOf(b)) }

// FailedInOrder returns the keys of all matching failed tasks after a cursor, in the order that they had
// in their lanes. The list itself is sorted by expiry, which depends on retentions and on the pods' clocks.
func (x *Index) FailedInOrder(ctx context.Context, after Cursor, matches func(*Task) bool) ([]string, error) {
	var places []place
	q := between(keyspace.FailedQueue, after.At, clock.MaxInstant)
	q.AfterKey = after.Key
	for more := true; more; {
		recs, err := x.read(ctx, q, storetype.MaxBatch)
		if err != nil {
			return nil, err
		}
		for i := range recs {
			if task := Describe(&recs[i], x.now); task.State == Failed && matches(&task) {
				places = append(places, placeOf(&task))
			}
			q.From = recs[i].Due
			q.AfterKey = recs[i].Key
		}
		more = len(recs) == storetype.MaxBatch
	}

	slices.SortFunc(places, place.compare)
	keys := make([]string, len(places))
	for i := range places {
		keys[i] = places[i].key
	}
	return keys, nil
}

// A place holds the fields of a Task that order it.
type place struct {
	at  clock.Micros
	rev uint64
	key string
}

func placeOf(task *Task) place { return place{task.place, task.Rev, task.Key} }

func (p place) compare(other place) int {
	return cmp.Or(cmp.Compare(p.at, other.at), cmp.Compare(p.rev, other.rev), cmp.Compare(p.key, other.key))
}
