package pod

import (
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A task that the pod does not admit is set aside, so that its lane continues unless the task is
// ordered. The task keeps its position in the store, and the pod offers it to another pod (R46).

const (
	// Beyond maxAsideByChoice tasks, the pod runs a task for which it only prefers another pod. Beyond
	// the other two limits, the task's lane waits.
	maxAsideByChoice = 256
	maxAsideInGroup  = 256
	maxAside         = 10_000

	maxOffers          = 64 // in one heartbeat
	asideCheckInterval = 250 * time.Millisecond
)

// asideTurns holds the turns that are set aside.
type asideTurns struct {
	list    []asideTurn // oldest first; includes turns that have ended since the latest check
	checkAt time.Duration
	offers  map[string][]string // see fleet.Info.Offers; replaced instead of modified
}

// An asideTurn holds what the pod needs to decide about a task again without a read.
type asideTurn struct {
	*turn

	spec *jobdef.Spec // without the payload
	run  step.Run
}

// admitTurn reports whether a loaded task can be claimed now. If not, it moves the turn on.
func (pod *Pod) admitTurn(t *turn, now clock.Reading) bool {
	if pod.exceedsShare(t, now) {
		pod.releaseRecord(t)
		if t.lane.id.Group != "" {
			t.lane.visiting = true // the lane ends at this task
			t.task.retry = false
			delete(pod.lanes.offered, t.task.key)
			pod.cancelTurn(t, now)
		} else {
			pod.endTurn(t, nil, now)
		}
		return false
	}

	var run step.Run
	if runs := t.job.state.Runs; len(runs) > 0 {
		run = runs[0]
	}
	if run.Claim != "" { // the step must first recover the run; see declinesTakeover
		run = step.Run{}
	}
	if t.task.offeredAttempt != run.Attempt {
		t.task.offeredAttempt = run.Attempt
		t.task.offeredAt = now.Mono
	}

	aside := len(pod.lanes.aside.list)
	switch decision := pod.admit(t.job.spec, &run, now.Mono-t.task.offeredAt, now); {
	case decision == admitted, decision == prefersOther && aside >= maxAsideByChoice:
		return !pod.isolate(t, &run, now)
	case aside >= maxAside || len(t.lane.aside) >= maxAsideInGroup:
		t.task.ready = now.Store + clock.Second
		pod.cancelTurn(t, now)
	default:
		pod.setAside(t, &run, now)
	}
	return false
}

// setAside frees a turn's worker, group slot and record.
func (pod *Pod) setAside(t *turn, run *step.Run, now clock.Reading) {
	spec := *t.job.spec
	spec.Payload = jobdef.Payload{}
	pod.lanes.aside.list = append(pod.lanes.aside.list, asideTurn{turn: t, spec: &spec, run: *run})
	pod.releaseRecord(t)
	pod.lanes.setStage(t, stageAside, now.Mono)

	l := t.lane
	if l.id.Group != "" && !t.task.ordered {
		l.removeTurn(t)
		l.aside = append(l.aside, t)
	}
	pod.updateLane(l, now)
}

// releaseRecord makes the pod forget the record that a turn has loaded.
func (pod *Pod) releaseRecord(t *turn) {
	t.job.turn = nil
	pod.forget(t.job)
	t.job = nil
}

// checkAside returns the tasks that the pod now admits to their lanes, and offers the oldest of the
// others. An old offer returns too, because only a read shows for certain whether it was taken.
func (pod *Pod) checkAside(now clock.Reading) {
	aside := &pod.lanes.aside
	if len(aside.list) == 0 || now.Mono < aside.checkAt {
		return
	}
	aside.checkAt = now.Mono + asideCheckInterval

	suspectReturned := false // a second suspect would only be set aside again
	for i := range aside.list {
		a := &aside.list[i]
		switch {
		case a.stage != stageAside:
		case i < maxOffers && now.Mono-a.since >= handoverWait:
			pod.cancelTurn(a.turn, now)
		case a.run.Suspect() && suspectReturned:
		case pod.admit(a.spec, &a.run, now.Mono-a.task.offeredAt, now) == admitted:
			suspectReturned = suspectReturned || a.run.Suspect()
			pod.cancelTurn(a.turn, now)
		}
	}
	aside.list = slices.DeleteFunc(aside.list, func(a asideTurn) bool { return a.stage != stageAside })
	pod.publishOffers()
}

func (pod *Pod) publishOffers() {
	aside := &pod.lanes.aside
	var offers map[string][]string
	for _, a := range aside.list[:min(len(aside.list), maxOffers)] {
		if taker := pod.takerOf(a.spec, &a.run); taker != "" {
			offers = lazymap.Set(offers, taker, append(offers[taker], a.task.key))
		}
	}

	news := len(offers) > 0 && !maps.EqualFunc(offers, aside.offers, slices.Equal)
	aside.offers = offers
	pod.publishStatus()
	if news {
		pod.fleet.sessions.RequestHeartbeat()
	}
}

// readOffers has the pod look up the tasks that the other pods offer to it.
func (pod *Pod) readOffers() {
	lanes := &pod.lanes
	clear(lanes.offered)
	for _, peer := range pod.fleet.view.All {
		for _, key := range peer.Status.Offers[pod.session.id] {
			if lanes.turns[key] == nil && len(lanes.toLookUp) < maxHints {
				lanes.offered[key] = true
				lanes.toLookUp = append(lanes.toLookUp, key)
			}
		}
	}
}

// expectOffers finds the retries among the entries that their pod is about to offer to this one,
// so that they need not wait for a heartbeat.
func (pod *Pod) expectOffers(entries []step.LaneEntry, now clock.Reading) {
	owners := &pod.lanes.owners
	for i := range entries {
		entry := &entries[i]
		if len(entry.FailedOn) == 0 || entry.Ready > now.Store+clock.FromDuration(handoverWait) || !pod.lanes.scope.active {
			continue
		}
		id := entry.Lane()
		behindOthers := id.Group != "" && i > 0 && entries[i-1].Lane() == id
		if behindOthers || pod.failures.fails(entry.Handler) {
			continue
		}

		owner := owners.shareOf(entry.Queue, entry.Handler).owner[owners.stripeFor(&id, entry.Stripe)]
		handover := fleet.Handover{From: owner, Queue: entry.Queue, Handler: entry.Handler, Group: id.Group, Key: entry.Key, FailedOn: entry.FailedOn}
		if entry.FailedOn[len(entry.FailedOn)-1] == owner && pod.fleet.view.TakerOf(&handover) == pod.session.id {
			pod.lanes.offered[entry.Key] = true
		}
	}
}
