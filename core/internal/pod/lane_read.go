package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	maxGroupReads = 4                       // reads of groups' lanes in flight
	busyLaneRead  = 200 * time.Millisecond  // a lane that is read again this soon gets larger pages
	laneRetry     = 250 * clock.Millisecond // delay after a failed read

	// maxTiedTasks is the number of tasks with one due time that a group with a limit of 1 still
	// runs in the order in which they were enqueued.
	maxTiedTasks = 2000

	// maxForeignEntries is the number of entries of other lanes after which a read gives up its
	// worker. The next read continues from there.
	maxForeignEntries = 1000
)

// requestRead extends the head of a lane in the background. The lanes of groups wait for each
// other, because there can be thousands of them.
func (pod *Pod) requestRead(l *heldLane, now clock.Reading) {
	if l.reading {
		return
	}
	l.reading = true
	if l.id.Group == "" {
		pod.readLane(l, now)
		return
	}
	i := len(pod.lanes.toRead)
	for i > 0 && pod.lanes.toRead[i-1].id.Priority < l.id.Priority {
		i--
	}
	pod.lanes.toRead = slices.Insert(pod.lanes.toRead, i, l)
}

func (pod *Pod) readGroupLanes(now clock.Reading) {
	lanes := &pod.lanes
	for len(lanes.toRead) > 0 && lanes.reads < maxGroupReads {
		lanes.reads++
		pod.readLane(lanes.toRead[0], now)
		lanes.toRead = lanes.toRead[1:]
	}
}

func (pod *Pod) readLane(l *heldLane, now clock.Reading) {
	if l.readAt != 0 && now.Mono-l.readAt < busyLaneRead {
		l.pageSize *= 4
	} else {
		l.pageSize /= 2
	}
	l.pageSize = max(minLanePage, min(max(l.pageSize, l.workers), pod.lanes.headLimit()/2))
	l.readAt = max(now.Mono, 1)
	l.missed = never

	read := &laneRead{id: l.id, stripes: l.stripes, limit: l.pageSize, began: now.Store, cursor: l.cursor}
	read.taken = slices.Clone(l.skipped)
	for _, t := range slices.Concat(l.turns, l.aside) {
		read.taken = append(read.taken, t.task.key)
	}
	pod.readInBackground(func(ctx context.Context, r *dueReader) func(clock.Reading) {
		err := read.run(ctx, r)
		if err != nil {
			r.reportError(err)
		}
		return func(now clock.Reading) { pod.handleLaneRead(l, read, err, now) }
	})
}

// handleLaneRead extends the head of a lane, and passes the workers that have waited to its tasks.
func (pod *Pod) handleLaneRead(l *heldLane, read *laneRead, err error, now clock.Reading) {
	lanes := &pod.lanes
	l.reading = false
	if l.id.Group != "" {
		lanes.reads--
	}
	if err != nil {
		lanes.failedAt = now.Mono
		l.retryAt = now.Store + laneRetry
	} else {
		l.extend(read, lanes)
	}

	workers := l.workers
	l.workers = 0
	for range workers {
		if first := l.first(); !l.dropped && first != nil && first.ready <= now.Store && l.groupHasRoom() {
			pod.beginTurn(l, now)
		} else {
			lanes.preparing--
			lanes.chooser.Release(l.contender)
		}
	}
	pod.updateLane(l, now)
	pod.noteEntries(read.others, now)
}

// extend adds the result of a read to the lane's head.
func (l *heldLane) extend(read *laneRead, lanes *heldLanes) {
	l.cursor = read.cursor
	l.unread = read.unread
	l.expected = 0
	l.retryAt = 0
	l.rewind(l.missed)
	for _, task := range read.tasks {
		if lanes.turns[task.key] == nil {
			l.insert(task, lanes.headLimit())
			l.expected = min(len(read.tasks), task.width)
		}
	}
}

// A laneRead reads the next entries of one lane.
type laneRead struct {
	id      lane.ID
	stripes []int
	limit   int
	began   clock.Micros
	taken   []string // keys of the tasks that have a turn or are skipped

	cursor lane.Cursor
	unread clock.Micros // see laneHead.unread
	tasks  []*waitingTask
	passed int              // entries on the pages before the first task
	others []step.LaneEntry // an entry of each other lane that shares the line
}

func (read *laneRead) run(ctx context.Context, r *dueReader) error {
	read.unread = never
	if len(read.stripes) == 0 {
		return nil
	}
	for _, query := range read.id.Line().Queries(read.cursor, read.began) {
		query.Stripes = read.stripes
		query.Limit = min(read.limit+len(read.taken), storetype.MaxBatch)
		for read.unread == never {
			recs, err := r.due(ctx, query)
			if err != nil {
				return err
			}
			if len(recs) == 0 {
				break
			}
			read.add(r, recs)
			query.From = recs[len(recs)-1].Due
			query.AfterKey = read.cursor.Key
			query.Limit = min(2*query.Limit, storetype.MaxBatch)
		}
	}
	if read.id.Group != "" && !read.interrupted() {
		read.finishGroup()
	}
	return nil
}

// add processes a page. It sets read.unread if the read has enough tasks.
func (read *laneRead) add(r *dueReader, recs []storetype.Record) {
	entries := r.laneEntries(recs)
	for i := range entries {
		entry := &entries[i]
		id := entry.Lane()
		switch {
		case entry.Stray || slices.Contains(read.taken, entry.Key): // not to be started
		case id != read.id:
			if !slices.ContainsFunc(read.others, func(other step.LaneEntry) bool { return other.Lane() == id }) {
				read.others = append(read.others, *entry)
			}
		case r.pod.hasHandler(entry.Handler) || r.pod.waitsForOtherPod(entry):
			read.tasks = append(read.tasks, newWaitingTask(entry, read.began))
		}
	}

	last := &recs[len(recs)-1]
	read.cursor = lane.Cursor{At: lane.TimeAt(clock.FromTime(last.Due), read.began), Key: last.Key}
	if len(read.tasks) == 0 {
		read.passed += len(recs)
		if read.interrupted() {
			read.unread = read.cursor.At
		}
		return
	}
	first := read.tasks[0]
	midTie := first.width == 1 && first.at == read.cursor.At && len(read.tasks) < maxTiedTasks
	if !midTie {
		read.unread = read.cursor.At
	}
}

// interrupted reports whether the read ends without a task, in the backlog of another lane.
func (read *laneRead) interrupted() bool { return read.passed >= maxForeignEntries+len(read.taken) }

// finishGroup keeps only the tasks that no unread task of the group can precede.
//
// The index orders the tasks of one millisecond by key, so a group with a limit of 1 needs all of
// them to find the first. A millisecond is incomplete if the page ends in it, or if it had not
// ended when the read began. The next read overlaps this one, because a write can arrive late.
func (read *laneRead) finishGroup() {
	slices.SortFunc(read.tasks, compareTasks)
	for i, task := range read.tasks {
		tooNew := min(task.at, task.ready)+clock.Millisecond > read.began
		cutTie := task.width == 1 && task.at == read.unread && task.at != read.tasks[0].at
		if i == read.limit || tooNew || cutTie {
			read.unread = task.at
			read.tasks = read.tasks[:i]
			break
		}
	}
	read.cursor = lane.Cursor{At: min(read.unread, read.began-sweepOverlap)}
}
