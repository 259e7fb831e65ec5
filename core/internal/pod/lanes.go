package pod

import (
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// heldLanes connects the event loop to the task dispatcher.
type heldLanes struct {
	*dispatch.Dispatcher

	owners  laneOwners
	silent  silentPods
	aside   asideTasks
	scope   laneScope
	queues  []string      // the queues from which the pod takes tasks at present
	opensAt time.Duration // no task starts earlier, so that the first scan can find urgent lanes
}

// A laneScope holds the facts on which the pod's knowledge of the lanes depends.
type laneScope struct {
	receiving              bool // a migration or a restore is bringing tasks, in any order
	session, server, epoch string
}

func newHeldLanes(pod *Pod) heldLanes {
	opts := pod.opts
	config := dispatch.Config{Workers: opts.Concurrency - opts.ReservedWorkers, Stripes: pod.allStripes}
	for _, queue := range opts.Queues {
		config.Queues = append(config.Queues, lane.Share{Queue: queue, Weight: opts.QueueWeights[queue], Limit: opts.QueueLimits[queue]})
	}
	return heldLanes{Dispatcher: dispatch.New(config, laneHost{pod}), owners: laneOwners{pod: pod}}
}

// firstScanWait is the longest time for which tasks wait for the first scan of the lanes.
const firstScanWait = 500 * time.Millisecond

// checkLaneScope tells the task dispatcher from which queues the pod takes tasks. It starts over with all
// lanes if their scope has changed.
func (pod *Pod) checkLaneScope(now clock.Reading) {
	lanes := &pod.lanes
	scope := laneScope{receiving: pod.shared.move.Load().Incoming(), session: pod.session.id, server: pod.server.name, epoch: pod.server.epoch}
	if scope != lanes.scope {
		lanes.scope = scope
		lanes.queues = nil
		lanes.SetQueues(nil)
		lanes.owners.setView(pod.fleet.view, pod.session.id)
		pod.shared.filed.reset()
	}

	active := !pod.claimsSuspended(now) && pod.drainState.at == 0 && pod.fleet.view != nil && pod.server.known
	closed := func(queue string) bool { return !active || pod.onHold(queue) }
	changed := func(queue string) bool { return closed(queue) == slices.Contains(lanes.queues, queue) }
	if slices.ContainsFunc(pod.opts.Queues, changed) {
		if len(lanes.queues) == 0 {
			lanes.opensAt = now.Mono + firstScanWait
		}
		lanes.queues = slices.DeleteFunc(slices.Clone(pod.opts.Queues), closed)
		lanes.SetQueues(lanes.queues)
		defer pod.shared.scan.hurry()
	}
	pod.shared.scan.active.Store(len(lanes.queues) > 0)
}

// serveLanes gives the workers that no job needs to tasks.
func (pod *Pod) serveLanes(now clock.Reading) {
	if now.Mono >= pod.lanes.opensAt && !pod.isolating() {
		pod.lanes.Assign(pod.plan.WorkersForTasks())
	}
}

// noteLaneChange passes a change notification to the task dispatcher.
func (pod *Pod) noteLaneChange(change *storetype.Change, now clock.Reading) {
	if offer, ok := dispatch.DecodeOffer(change.Key); ok {
		pod.lanes.silent.noteOffer(offer.From, now.Store)
		pod.lanes.HandleOffer(&offer)
		return
	}
	if change.Queue == keyspace.WaitingQueue && lane.LineAt(clock.FromTime(change.Due)) >= lane.FirstPlainLine {
		pod.shared.scan.expectEntries()
	}
	if strings.HasPrefix(change.Key, keyspace.JobPrefix) {
		pod.lanes.HandleChange(change)
	}
}

// noteScanned passes a page of the scan to the task dispatcher, and reports tasks that no pod can run.
func (pod *Pod) noteScanned(page []dispatch.Observation, skipped lane.Line, now clock.Reading) {
	if pod.lanes.ObserveScan(page, skipped) {
		pod.shared.scan.discovered.Store(true)
	}
	for i := range page {
		o := &page[i]
		if o.InLane && o.Ready <= now.Store && slices.Contains(pod.lanes.queues, o.Queue) && !pod.hasHandler(o.Handler) {
			pod.checkServed(o.Handler, o.Key, o.Ready, now)
		}
	}
}

// backlogAfter is how long lanes must wait for workers before the pod's heartbeat reports that.
const backlogAfter = 150 * time.Millisecond

// waiting reports whether a lane waits for a worker.
func (h *heldLanes) waiting() bool { return h.Activity().WaitingSince != 0 }

// backlogged reports whether the pod has tasks that it cannot start.
func (h *heldLanes) backlogged(now time.Duration) bool {
	activity := h.Activity()
	failing := activity.LastFailure != 0 && now-activity.LastFailure < 2*fleet.HeartbeatInterval
	return failing || h.waiting() && now-activity.WaitingSince >= backlogAfter
}

// stalled reports whether tasks wait and no worker has become free for a while.
func (h *heldLanes) stalled(now time.Duration) bool {
	activity := h.Activity()
	return h.waiting() && now-max(activity.WaitingSince, activity.LastTurn) >= backlogAfter
}

// wait returns how long the event loop may sleep before the lanes need it.
func (h *heldLanes) wait(now time.Duration) time.Duration {
	wait := h.Wait()
	if h.waiting() {
		wait = min(wait, backlogAfter)
	}
	if len(h.aside.list) > 0 {
		wait = min(wait, h.aside.checkAt-now)
	}
	return wait
}

// Loaded implements plan.Tasks.
func (h *heldLanes) Loaded() (priority int, since time.Duration, ok bool) {
	if t := h.NextLoaded(); t != nil {
		return t.Lane().Priority, t.Since(), true
	}
	return 0, 0, false
}
