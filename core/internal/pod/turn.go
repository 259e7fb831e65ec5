package pod

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A turn takes one task from the head of a lane to the stored end of its attempt.
type turn struct {
	lane  *heldLane
	task  *waitingTask
	stage turnStage
	since time.Duration // when the stage began
	job   *heldJob      // nil until the record is loaded

	unloaded bool // job lacks its payload
}

type turnStage uint8

const (
	stageLoading   turnStage = iota // the record is being read
	stageLoaded                     // waits for a batch
	stageIsolating                  // waits for the other tasks to end; see suspectRuns.alone
	stageAsking                     // a group slot is being requested
	stageRefused                    // waits for a group slot, without a worker
	stageGranted                    // has a group slot, and waits for a worker
	stageAside                      // was not admitted, and has neither a worker nor a record
	stageClaiming                   // the claim is being written
	stageRunning                    // the run has the worker
	stageEnded
)

// preparing reports whether a worker is set aside for a task that is not claimed yet.
func (s turnStage) preparing() bool { return s <= stageAsking }

// waiting reports whether the task has given up its worker because of its group.
func (s turnStage) waiting() bool { return s == stageRefused || s == stageGranted }

func (t *turn) unstarted() bool { return t.stage < stageRunning }

// setStage moves a turn to another stage, and releases its worker if that stage needs none.
func (h *heldLanes) setStage(t *turn, next turnStage, now time.Duration) {
	hadWorker := t.stage.preparing() || t.stage == stageClaiming
	needsNone := next.waiting() || next == stageAside || next == stageEnded
	if hadWorker && needsNone {
		h.chooser.Release(t.lane.contender)
	}
	h.count(t.stage, -1)
	h.count(next, 1)
	t.stage = next
	t.since = now
}

func (h *heldLanes) count(stage turnStage, turns int) {
	switch {
	case stage.preparing():
		h.preparing += turns
	case stage.waiting():
		h.refused += turns
	}
}

// beginTurn gives a worker that was set aside for a lane to the lane's first task.
func (pod *Pod) beginTurn(l *heldLane, now clock.Reading) {
	t := &turn{lane: l, task: l.first()}
	l.removeFirst()
	if pod.lanes.turns[t.task.key] != nil { // the record was seen at two positions
		pod.lanes.setStage(t, stageEnded, now.Mono)
		return
	}
	pod.lanes.turns[t.task.key] = t
	if l.id.Group != "" {
		l.turns = append(l.turns, t)
	}
	if job := t.task.loaded; job != nil {
		t.task.loaded = nil
		pod.handleLoaded(t, job, now)
		return
	}
	pod.lanes.toLoad = append(pod.lanes.toLoad, t)
}

// resumeTurn gives a worker that was set aside for a lane to a task that has got its group slot.
func (pod *Pod) resumeTurn(t *turn, now clock.Reading) {
	pod.lanes.preparing-- // the stage counts the worker from now on
	if t.unloaded {
		pod.lanes.setStage(t, stageLoading, now.Mono)
		pod.lanes.toLoad = append(pod.lanes.toLoad, t)
		return
	}
	pod.lanes.queueClaim(t, now.Mono)
}

func (h *heldLanes) queueClaim(t *turn, now time.Duration) {
	h.setStage(t, stageLoaded, now)
	h.toClaim = append(h.toClaim, t)
}

// addTasks adds the claims of loaded tasks to b, but only for free workers (R17).
func (pod *Pod) addTasks(b *batch, now clock.Reading) {
	lanes := &pod.lanes
	for len(lanes.toClaim) > 0 && len(b.ops) < maxBatchOps {
		t := lanes.toClaim[0]
		switch {
		case t.stage != stageLoaded: // the turn was cancelled
		case !pod.admitTurn(t, now):
		case pod.workersForTasks(now) > 0:
			lanes.setStage(t, stageClaiming, now.Mono)
			pod.add(b, t.job, 1, noLead, now)
		case now.Mono-t.since < stallThreshold:
			return
		default: // a job has taken the worker, and a more urgent task may need the next one
			pod.cancelTurn(t, now)
		}
		lanes.toClaim[0] = nil
		lanes.toClaim = lanes.toClaim[1:]
	}
}

// grantTurn continues a turn that has got its group slot.
func (pod *Pod) grantTurn(t *turn, now clock.Reading) {
	if t.stage == stageAsking {
		pod.lanes.queueClaim(t, now.Mono)
		return
	}
	pod.lanes.setStage(t, stageGranted, now.Mono)
	pod.updateLane(t.lane, now)
}

// Bounds of the memory for tasks that wait for group slots.
const (
	maxRefusedTurns   = 1000 // above this, only one task of each lane keeps its slot request
	maxRefusedPayload = 512  // a larger payload is loaded again when the slot is granted
)

// refuseTurn frees the worker of a task that must wait for its group. The slot request stays in
// the group's record, so that later runs cannot pass it.
func (pod *Pod) refuseTurn(t *turn, now clock.Reading) {
	l := t.lane
	if pod.lanes.refused >= maxRefusedTurns && l.turnAt(stageRefused) != nil {
		pod.cancelTurn(t, now)
		return
	}
	pod.lanes.setStage(t, stageRefused, now.Mono)
	if t.job.spec.Payload.Len() > maxRefusedPayload {
		spec := *t.job.spec
		spec.Payload = jobdef.Payload{}
		t.job.spec = &spec
		t.unloaded = true
	}

	hasSlot := func(t *turn) bool { return !t.unstarted() || t.job != nil && t.job.hasReservedSlot() }
	stillHelps := pod.ownerIsBehind(&l.id, l.handler) && slices.ContainsFunc(l.turns, hasSlot)
	if !stillHelps && !l.visiting && !pod.ownsGroupLane(&l.id, l.handler) {
		if len(pod.lanes.limited) >= maxLanes {
			clear(pod.lanes.limited)
		}
		pod.lanes.limited = lazymap.Set(pod.lanes.limited, l.id, max(t.job.group.next, now.Mono+semaphore.Poll))
		pod.dropLane(l, now) // two pods that wait for one task would delay each other
	}
	pod.updateLane(l, now)
}

// cancelTurn returns a task to its lane, unless its claim may have been sent.
func (pod *Pod) cancelTurn(t *turn, now clock.Reading) {
	if t.stage >= stageClaiming {
		return
	}
	pod.endTurn(t, t.task, now)
	if t.job != nil {
		pod.requeue(t.job, now)
	}
}

// settleTurn ends a turn after the pod has written or read its record. A task that has kept its
// position stays ahead of the others.
func (pod *Pod) settleTurn(t *turn, job *heldJob, now clock.Reading) {
	l := t.lane
	entry, inLane := job.laneEntry(now.Store)
	stays := inLane && entry.Lane() == l.id && entry.At == t.task.at
	if !stays || !pod.hasHandler(entry.Handler) && !pod.waitsForOtherPod(&entry) {
		l.backoff = 0
		pod.endTurn(t, nil, now)
		return
	}

	again := newWaitingTask(&entry, now.Store)
	replaced := job.state.SpecRev > job.spec.Rev && job.spec.Rev != 0 // a backoff would block the lane behind a debounced task
	if t.unstarted() && again.ready <= now.Store && !replaced {
		l.backoff = max(10*clock.Millisecond, min(2*l.backoff, clock.Second))
		again.ready = now.Store + l.backoff
	}
	pod.endTurn(t, again, now)
}

// endTurn ends a turn. If again is not nil, it returns to the lane's head.
func (pod *Pod) endTurn(t *turn, again *waitingTask, now clock.Reading) {
	l := t.lane
	if t.unstarted() && t.job != nil {
		t.job.turn = nil
		pod.groups.withdraw(t.job)
		if t.unloaded {
			spec := *t.job.spec
			spec.Rev = 0 // no run can be claimed until the definition has been read again
			t.job.spec = &spec
		}
	}
	pod.lanes.setStage(t, stageEnded, now.Mono)
	delete(pod.lanes.turns, t.task.key)
	l.removeTurn(t)
	if again != nil && !l.dropped {
		l.insert(again, pod.lanes.headLimit())
		pod.yieldTo(l, again, now)
	}
	pod.updateLane(l, now)
}

// laneEntry describes the job's record, and reports whether it is in the lane of its definition.
func (job *heldJob) laneEntry(now clock.Micros) (step.LaneEntry, bool) {
	if job.spec == nil || !step.InLane(&job.rec) {
		return step.LaneEntry{}, false
	}
	entry := step.LaneEntryOf(&job.rec, &job.state, now)
	outdatedLabel := job.spec.Rev == job.state.SpecRev && entry.Label != lane.LabelOf(job.spec)
	return entry, !entry.Stray && !outdatedLabel
}
