package pod

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A waitingTask is an entry of a lane that the pod knows.
type waitingTask struct {
	key       string
	at        clock.Micros // the time of its position
	rev       uint64       // orders equal times in a group; 0 without a group
	ready     clock.Micros // when the pod should try to start it
	width     int          // see lane.Label.Width
	ordered   bool
	retry     bool     // the task has had an attempt
	loaded    *heldJob // the record, if it was offered or preloaded
	preloaded bool     // a preload has included the task

	offeredAttempt int           // the attempt to which offeredAt applies
	offeredAt      time.Duration // when that attempt first had a turn
}

// How long an ordered task may block its lane before the pod reads it again.
const (
	runningHeadPoll  = clock.Second      // the end of a run on another pod is not announced
	retryingHeadPoll = 30 * clock.Second // in case the notification of a cancellation is lost
)

func newWaitingTask(entry *step.LaneEntry, now clock.Micros) *waitingTask {
	task := &waitingTask{key: entry.Key, at: entry.At, ready: entry.Ready, width: entry.Width, ordered: entry.Ordered, retry: entry.Retry}
	if entry.Group != "" {
		task.rev = entry.Rev
	}
	switch {
	case entry.Running:
		task.ready = min(task.ready, now+runningHeadPoll)
	case entry.Ordered:
		task.ready = min(task.ready, now+retryingHeadPoll)
	}
	return task
}

func compareTasks(a, b *waitingTask) int {
	if a.at != b.at {
		return cmp.Compare(a.at, b.at)
	}
	return cmp.Or(cmp.Compare(a.rev, b.rev), strings.Compare(a.key, b.key))
}

// never is later than any due time.
const never clock.Micros = math.MaxInt64

// A laneHead holds the first entries of a lane, and remembers where the others start.
type laneHead struct {
	tasks   []*waitingTask // in the order of compareTasks
	cursor  lane.Cursor    // where the next read starts
	unread  clock.Micros   // no entry that is missing from tasks is earlier; never if none is missing
	missed  clock.Micros   // the earliest time passed to rewind since the latest read began
	retryAt clock.Micros   // when to read again after a failure; 0 if the latest read has succeeded
}

// insert adds or updates a task. If the head then has more than limit tasks, it leaves the last one
// to a later read.
func (h *laneHead) insert(task *waitingTask, limit int) {
	i, known := slices.BinarySearchFunc(h.tasks, task, compareTasks)
	if known {
		h.tasks[i].ready = task.ready
		h.tasks[i].retry = task.retry
		return
	}
	h.tasks = slices.Insert(h.tasks, i, task)
	if last := len(h.tasks) - 1; last >= limit {
		h.rewind(h.tasks[last].at)
		h.tasks = slices.Delete(h.tasks, last, last+1)
	}
}

// covers reports whether a task is not later than the last task of the head.
func (h *laneHead) covers(task *waitingTask) bool {
	return len(h.tasks) > 0 && compareTasks(task, h.tasks[len(h.tasks)-1]) <= 0
}

// rewind makes the next read include the entries from the given time on.
func (h *laneHead) rewind(at clock.Micros) {
	if at <= h.cursor.At {
		h.cursor = lane.Cursor{At: at}
	}
	h.unread = min(h.unread, at)
	h.missed = min(h.missed, at)
}

// mayPass reports whether a task may start before unread entries. It may while reads fail, so that
// one unavailable shard does not stop the announced tasks of the others.
func (h *laneHead) mayPass(task *waitingTask) bool { return h.retryAt != 0 && task.width != 1 }

// first returns the first task, or nil if there is none or an unread entry may precede it.
func (h *laneHead) first() *waitingTask {
	if len(h.tasks) == 0 || h.tasks[0].at > h.unread && !h.mayPass(h.tasks[0]) {
		return nil
	}
	return h.tasks[0]
}

func (h *laneHead) removeFirst() {
	h.tasks[0] = nil
	h.tasks = h.tasks[1:]
}
