package dispatch

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// A head holds the first waiting tasks of a lane, and remembers where the others start.
type head struct {
	tasks  []*Task      // in the order of their places
	cursor lane.Cursor  // where a read continues
	unread clock.Micros // no entry that is missing from tasks is earlier; never if none is missing
	missed clock.Micros // the earliest time passed to rewind since the latest read began

	failures int          // consecutive failed reads
	retryAt  clock.Micros // when to read again after a failure
}

// longHeads counts the heads that hold more than the smallest page, and so share a budget of tasks.
// Lanes without a group have their own budget, so that thousands of groups cannot slow them down.
type longHeads struct{ plain, groups int }

func (c *longHeads) of(l *laneState) *int {
	if l.id.Group == "" {
		return &c.plain
	}
	return &c.groups
}

// count must be called with n = 1 before a task joins the head of a lane, and with n = -1 after one
// has left it.
func (c *longHeads) count(l *laneState, n int) {
	if len(l.tasks) == simswitch.LanePage {
		*c.of(l) += n
	}
}

// headLimit returns the number of tasks that the head of a lane may hold.
func (d *Dispatcher) headLimit(l *laneState) int {
	return max(simswitch.LanePage, min(simswitch.MaxHeadTasks/(*d.longHeads.of(l)+1), 2*storetype.MaxBatch))
}

// insert adds a task. If the head then has more than limit tasks, it leaves the last one to a later
// read and returns it.
func (h *head) insert(t *Task, limit int) (dropped *Task) {
	i := len(h.tasks)
	if i > 0 && comparePlaces(t, h.tasks[i-1]) < 0 {
		i, _ = slices.BinarySearchFunc(h.tasks, t, comparePlaces)
	}
	h.tasks = slices.Insert(h.tasks, i, t)
	if len(h.tasks) <= limit {
		return nil
	}
	dropped = h.tasks[len(h.tasks)-1]
	if !simswitch.BreakFullHead {
		h.rewind(dropped.at)
	}
	return dropped
}

// rewind makes the next read include the entries from the given time on.
func (h *head) rewind(at clock.Micros) {
	if at <= h.cursor.At {
		h.cursor = lane.Cursor{At: at}
	}
	h.unread = min(h.unread, at)
	h.missed = min(h.missed, at)
}

// rewindBefore makes the tasks that could follow t wait for the next read.
func (h *head) rewindBefore(t *Task) { h.rewind(t.at - clock.Millisecond) }

// knows reports whether the head has an i-th task, and that task is usable.
func (h *head) knows(i int) bool { return i < len(h.tasks) && h.usable(h.tasks[i]) }

// usable reports whether a task of the head needs no read before it starts. While reads fail, a task
// may pass unread entries unless it is serial, so that one unavailable shard does not stop the
// announced tasks of the others.
func (h *head) usable(t *Task) bool {
	if t.serial() {
		return t.confirmed && t.at <= h.unread
	}
	return t.at <= h.unread || h.failures > 0
}

// needsRead reports whether a read could make the i-th task available now.
func (h *head) needsRead(i int, now clock.Micros) bool {
	if i >= len(h.tasks) || h.tasks[i].at > h.unread {
		return h.unread != clock.Never
	}
	return !h.knows(i) && h.tasks[i].readyAt() <= now
}

// ownReadyAt returns when the first task of the lane may be ready.
func (h *head) ownReadyAt() clock.Micros {
	switch {
	case len(h.tasks) > 0 && (h.knows(0) || h.tasks[0].at <= h.unread):
		return h.tasks[0].readyAt()
	case h.unread != clock.Never:
		return 0 // only a read can tell
	}
	return clock.Never
}

// without removes a task from a list. It is fast at both ends.
func without(tasks []*Task, t *Task) []*Task {
	if last := len(tasks) - 1; tasks[last] == t {
		return slices.Delete(tasks, last, last+1)
	}
	i := slices.Index(tasks, t)
	copy(tasks[1:], tasks[:i])
	tasks[0] = nil
	return tasks[1:]
}
