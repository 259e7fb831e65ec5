package admin

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
)

// surveyOld leaves an operator eight days before the position of a task in its lane wraps.
const surveyOld = 40 * clock.Day

// noteOld remembers an entry of a lane for readOldTasks. Only the position shows the age of an ordered
// task that is being retried, and only the record shows the age of a task whose position has wrapped.
func (v *surveyor) noteOld(entry *step.LaneEntry) {
	if due := min(entry.At, entry.Ready); due < v.now-surveyOld && !entry.Job && !entry.Stray {
		old := *entry
		old.Ready = due
		v.old = append(v.old, old)
	}
}

// readOldTasks sets OldTasks. It omits the ordered lanes without a due task, because a single task may
// be snoozed or paused for months on purpose.
func (v *surveyor) readOldTasks(ctx context.Context) (err error) {
	v.old = slices.DeleteFunc(v.old, func(entry step.LaneEntry) bool { return entry.Ordered && v.ordered[entry.Lane()].waiting == 0 })
	v.OldTasks, err = v.summarizeTasks(ctx, v.old)
	return err
}
