package taskindex

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
)

// OrderedTasks returns the ordered tasks of a lane in the order in which they would start.
func (x *Index) OrderedTasks(ctx context.Context, id lane.ID) ([]Task, error) {
	var tasks []Task
	places := map[string]clock.Micros{}
	for _, query := range id.Line().Queries(lane.Cursor{}, x.now) {
		recs, err := x.read(ctx, query, math.MaxInt)
		if err != nil {
			return nil, err
		}
		for i := range recs {
			if task := Describe(&recs[i], x.now); task.Ordered && task.Lane() == id {
				tasks = append(tasks, task)
				places[task.Key] = lane.TimeAt(clock.FromTime(recs[i].Due), x.now)
			}
		}
	}
	slices.SortStableFunc(tasks, func(a, b Task) int {
		return cmp.Or(cmp.Compare(places[a.Key], places[b.Key]), cmp.Compare(a.Rev, b.Rev))
	})
	return tasks, nil
}
