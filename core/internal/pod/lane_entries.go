package pod

import (
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// noteEntry takes note of a record in a lane. Entries come from the scan, from change notifications
// and from the pod's own writes, and they may be outdated or known already.
func (pod *Pod) noteEntry(entry *step.LaneEntry, now clock.Reading) {
	switch {
	case !pod.lanes.scope.active || entry.Stray || pod.lanes.turns[entry.Key] != nil: // nothing to add
	case !pod.takesWork(entry.Queue, entry.Handler):
		if entry.Ready <= now.Store && slices.Contains(pod.opts.Queues, entry.Queue) {
			pod.checkServed(entry.Handler, entry.Key, entry.Ready, now)
		}
	case entry.Group == "":
		pod.notePlainTask(entry, newWaitingTask(entry, now.Store), now)
	default:
		pod.noteGroupTask(entry, now)
	}
}

func (pod *Pod) noteEntries(entries []step.LaneEntry, now clock.Reading) {
	for i := range entries {
		pod.noteEntry(&entries[i], now)
	}
}

// noteScanned takes note of a page of the scan, and tells the scan if the page had a new lane.
func (pod *Pod) noteScanned(entries []step.LaneEntry, now clock.Reading) {
	known := len(pod.lanes.byID)
	pod.expectOffers(entries, now)
	pod.noteEntries(entries, now)
	if len(pod.lanes.byID) > known {
		pod.shared.scan.discovered.Store(true)
	}
}

// maxLaneLag is how much older than this pod's next task another pod's task must be before this pod
// takes it. A shorter time would make pods that progress alike compete for the same tasks.
const maxLaneLag = clock.Second

// notePlainTask adds a task without a group to its lane, if the task is assigned or offered to this
// pod, or if its pod has fallen behind (R38).
func (pod *Pod) notePlainTask(entry *step.LaneEntry, task *waitingTask, now clock.Reading) {
	id := entry.Lane()
	l := pod.lanes.byID[id]
	if l == nil {
		l = pod.openLane(&id, entry.Handler, now)
	}
	defer pod.updateLane(l, now)

	if !pod.lanes.owners.shareOf(entry.Queue, entry.Handler).own[entry.Stripe%pod.stripes] {
		lagging := now.Store - pod.claims.grace()
		if next := l.wantsWorkerAt(); next <= now.Store && !l.borrowed {
			lagging = next - maxLaneLag
		}
		needsHelp := entry.Ready <= lagging || pod.lanes.offered[entry.Key]
		if !needsHelp || entry.At > l.unread || !pod.mayHelp(entry, now) {
			return
		}
		l.borrowed = l.borrowed || entry.Ready <= lagging && l.wantsWorkerAt() > now.Store
	} else if entry.Ready < now.Store-pod.claims.grace() && l.wantsWorkerAt() > now.Store {
		l.rewind(min(entry.At, entry.Ready)) // the pod has missed this task, and probably others behind it
	}
	if task.at <= l.unread || l.reading || l.unread == 0 || l.mayPass(task) {
		l.insert(task, pod.lanes.headLimit())
	}
}

// noteGroupTask makes the pod read a group's lane. Only a read can extend the head, because a lost
// notification would otherwise change the order.
func (pod *Pod) noteGroupTask(entry *step.LaneEntry, now clock.Reading) {
	id := entry.Lane()
	l := pod.lanes.byID[id]
	if l == nil || l.visiting {
		earlierMayFollow := entry.Width == 1 && pod.shared.scan.unfiled.Load() || entry.Ordered && pod.lanes.scope.receiving
		if earlierMayFollow {
			return
		}
		overdue := entry.Ready < now.Store-pod.claims.grace() && now.Mono >= pod.lanes.limited[id]
		helps := overdue && pod.ownerIsBehind(&id, entry.Handler) && pod.lanes.chooser.Outranks(&id)
		serves := helps && pod.mayHelp(entry, now) || pod.ownsGroupLane(&id, entry.Handler)
		if l == nil {
			if !serves && !pod.lanes.offered[entry.Key] {
				return
			}
			l = pod.openLane(&id, entry.Handler, now)
		}
		l.visiting = !serves
	}

	l.ordered = l.ordered || entry.Ordered
	l.skipped = slices.DeleteFunc(l.skipped, func(key string) bool { return key == entry.Key })
	task := newWaitingTask(entry, now.Store)
	if !l.covers(task) {
		l.rewind(min(task.at, task.ready))
		l.expected = min(l.expected+1, task.width)
	}
	pod.yieldTo(l, task, now)
	if l.covers(task) || l.mayPass(task) {
		l.insert(task, pod.lanes.headLimit())
	}
	pod.updateLane(l, now)
}

// yieldTo cancels a turn that would start before an earlier task of a group with a limit of 1.
func (pod *Pod) yieldTo(l *heldLane, task *waitingTask, now clock.Reading) {
	if last := len(l.turns) - 1; last >= 0 && task.width == 1 && compareTasks(task, l.turns[last].task) < 0 {
		pod.cancelTurn(l.turns[last], now)
	}
}

// noteLaneChange processes the change notification of a record in a lane. The key and the position
// identify a lane without a group, so such a task needs no read.
func (pod *Pod) noteLaneChange(change *storetype.Change, now clock.Reading) {
	line := lane.LineAt(clock.FromTime(change.Due))
	if line < lane.FirstPlainLine || !pod.lanes.scope.active {
		return
	}
	pod.shared.scan.expectEntries()

	if line >= lane.FirstGroupLine {
		pod.noteGroupChange(change.Key, clock.FromTime(change.Due), now)
		return
	}
	for handler := range jobdef.HandlerVariants(lane.HandlerOf(change.Key)) { // the scan finds other combinations
		pod.notePlainChange(change, handler, now)
	}
}

// notePlainChange takes note of an announced task if its line is that of the given handler.
func (pod *Pod) notePlainChange(change *storetype.Change, handler string, now clock.Reading) {
	position := clock.FromTime(change.Due)
	for _, queue := range pod.opts.Queues {
		if id, ok := lane.LineAt(position).PlainLane(queue, handler); ok {
			at := lane.TimeAt(position, now.Store)
			pod.noteEntry(&step.LaneEntry{
				Label:  lane.Label{Queue: queue, Priority: id.Priority, Handler: handler},
				Key:    change.Key,
				Stripe: keyspace.StripeOf(change.Key, pod.stripes),
				At:     at,
				Ready:  at,
			}, now)
		}
	}
}

// noteGroupChange queues a read of an announced record, if its line may be assigned to this pod.
// Every pod reads a record with an old position, which is usually the retry of an ordered task: its
// group would otherwise wait until the scan has shown the retry to the pod that takes it (R46).
func (pod *Pod) noteGroupChange(key string, position clock.Micros, now clock.Reading) {
	lanes, line := &pod.lanes, lane.LineAt(position)
	recent := now.Store-lane.TimeAt(position, now.Store) < clock.Second
	mayOwn := func(queue string) bool {
		for handler := range jobdef.HandlerVariants(lane.HandlerOf(key)) {
			if pod.takesWork(queue, handler) && lanes.owners.shareOf(queue, handler).own[lanes.owners.stripeOf(line)] {
				return true
			}
		}
		return false
	}
	switch {
	case recent && strings.Contains(key, keyspace.TaskMark) && !slices.ContainsFunc(pod.opts.Queues, mayOwn): // another pod's task
	case len(lanes.toLookUp) < maxHints:
		lanes.toLookUp = append(lanes.toLookUp, key)
	default:
		pod.shared.scan.noteGap()
	}
}

// unblockLane makes the pod read a task again that has changed while its turn is deferred, or
// while its lane waits for it.
func (pod *Pod) unblockLane(key string, now clock.Reading) {
	if t := pod.lanes.turns[key]; t != nil && (t.stage == stageAside || t.stage == stageIsolating) {
		pod.cancelTurn(t, now)
	}
	if l := pod.lanes.blocked[key]; l != nil && len(l.tasks) > 0 && l.tasks[0].key == key {
		l.tasks[0].ready = now.Store
		pod.updateLane(l, now)
	}
}

// lookUpTasks reads the labels of announced records in the background, one batch at a time.
func (pod *Pod) lookUpTasks() {
	lanes := &pod.lanes
	if lanes.lookingUp || len(lanes.toLookUp) == 0 {
		return
	}
	keys := lanes.toLookUp[:min(len(lanes.toLookUp), storetype.MaxBatch)]
	lanes.toLookUp = lanes.toLookUp[len(keys):]
	lanes.lookingUp = true
	pod.readInBackground(func(ctx context.Context, r *dueReader) func(clock.Reading) {
		recs, err := r.get(ctx, storetype.GetQuery{Keys: keys})
		if err != nil {
			r.reportError(err)
			pod.shared.scan.noteGap()
		}
		entries := r.laneEntries(recs)
		return func(now clock.Reading) {
			lanes.lookingUp = false
			pod.expectOffers(entries, now)
			pod.noteEntries(entries, now)
		}
	})
}

// laneEntries describes those of the records that are in a lane.
func (r *dueReader) laneEntries(recs []storetype.Record) []step.LaneEntry {
	now := r.pod.clock.StoreTime()
	entries := make([]step.LaneEntry, 0, len(recs))
	for i := range recs {
		if !step.InLane(&recs[i]) {
			continue
		}
		state, err := step.DecodeState(recs[i].State)
		if err != nil {
			r.pod.reportUnreadable(recs[i].Key, err)
			continue
		}
		entries = append(entries, step.LaneEntryOf(&recs[i], &state, now))
	}
	return entries
}
