package pod

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
)

// A heldLane is a lane from which the pod takes tasks.
type heldLane struct {
	laneHead

	id        lane.ID
	contender *lane.Contender[*heldLane]
	handler   string // of the entry for which the pod took the lane
	stripes   []int  // the stripes that the pod reads
	dropped   bool
	backoff   clock.Micros // the latest delay of a first task that could not be claimed
	blockedBy string       // the lane's key in heldLanes.blocked
	borrowed  bool         // the head has had entries that are assigned to another pod

	pageSize   int
	readAt     time.Duration // when the latest read began
	reading    bool
	expected   int // how many workers the next read of a group can probably use
	workers    int // workers that wait for the read in flight
	preloading bool
	taskBytes  int // estimated size of a definition

	// These fields are used only for the lane of a group.
	ordered  bool     // the pod has seen an ordered task in the lane
	turns    []*turn  // oldest first
	aside    []*turn  // the turns that are set aside and do not block the lane
	visiting bool     // another pod has offered a task, so this one takes retries and offers at the head
	skipped  []string // records that could not be used; reads omit them until the scan finds them again

	offered map[string]bool // the same map as heldLanes.offered
}

// wantsWorkerAt returns when the lane can use another worker. It returns never if that depends on
// an event.
func (l *heldLane) wantsWorkerAt() clock.Micros {
	first := l.first()
	switch {
	case l.turnAt(stageGranted) != nil:
		return 0
	case !l.groupHasRoom():
		return never
	case first != nil:
		return first.ready
	case l.reading && l.retryAt != 0: // the read may take until its time limit
		return never
	case l.id.Group == "" || l.unread == never:
		return max(l.unread, l.retryAt)
	case l.reading && l.workers >= l.expected:
		return never
	}
	return max(l.unread+clock.Millisecond, l.retryAt) // see laneRead.finishGroup
}

// groupHasRoom reports whether the lane may begin another turn. It allows one turn more than the
// group can run, so that the write which releases a slot can grant it to the next task.
func (l *heldLane) groupHasRoom() bool {
	if first := l.first(); l.visiting && first != nil && !first.retry && !l.offered[first.key] {
		return false
	}
	if len(l.turns) == 0 {
		return true
	}
	last := l.turns[len(l.turns)-1]
	if last.task.ordered || l.turnAt(stageRefused) != nil {
		return false
	}
	return len(l.turns) < last.task.width || !slices.ContainsFunc(l.turns, (*turn).unstarted)
}

// aboutToAsk reports whether a worker is set aside for a task that has yet to request its slot.
func (l *heldLane) aboutToAsk() bool {
	return l.workers > 0 || l.turnAt(stageLoading) != nil || l.turnAt(stageLoaded) != nil
}

func (l *heldLane) removeTurn(t *turn) {
	same := func(other *turn) bool { return other == t }
	l.turns = slices.DeleteFunc(l.turns, same)
	l.aside = slices.DeleteFunc(l.aside, same)
}

// turnAt returns the lane's oldest turn at the given stage, or nil.
func (l *heldLane) turnAt(stage turnStage) *turn {
	for _, t := range l.turns {
		if t.stage == stage {
			return t
		}
	}
	return nil
}
