package pod

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/records"
)

// followControl updates the pod's view of the maintenance state and of the store's move. After a
// move has finished, it has the host release the jobs that still wait for that move.
func (pod *Pod) followControl(ctx context.Context) time.Duration {
	if pod.readControl(ctx) != nil {
		return fleet.HeartbeatInterval
	}
	if move := pod.shared.move.Load(); move != nil && move.HasAllJobs() {
		pod.host.MoveFinished(ctx, move.ID)
	}
	return duty.AfterInterval
}

// readControl reads the maintenance state and the move. A pod claims nothing until this has
// succeeded once.
func (pod *Pod) readControl(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, pod.opts.SessionTTL/2)
	defer cancel()
	maintenance, move, err := records.ReadMaintenance(call, pod.client)
	if err != nil {
		if ctx.Err() == nil {
			pod.markStoreDown(err)
		}
		return err
	}

	pod.logMove(ctx, pod.shared.move.Swap(move), move)
	old := pod.shared.maintenance.Swap(&maintenance)
	if old != nil && !reflect.DeepEqual(*old, maintenance) {
		pod.inbox.call(func(now clock.Reading) {
			pod.checkOverrides(now)
			pod.publishStatus()
			pod.fleet.sessions.RequestHeartbeat() // confirms the change
		})
		pod.shared.idle.end(pod.clock.Now().Mono)
	}
	return nil
}

// onHold reports whether the pod must start no runs from the queue, except possibly those of
// monitoring jobs (R36).
func (pod *Pod) onHold(queue string) bool {
	maintenance := pod.shared.maintenance.Load()
	if maintenance == nil || maintenance.Cordoned(pod.opts.Name) {
		return true
	}
	return len(maintenance.Holds) > 0 && maintenance.OnHold(queue, pod.clock.StoreTime())
}

// isCordoned reports whether the pod with the given session obeys a cordon.
func (pod *Pod) isCordoned(session string) bool {
	cordoned := func(peer *fleet.Peer) bool { return peer.ID == session && peer.Status.Cordoned }
	return pod.fleet.view != nil && slices.ContainsFunc(pod.fleet.view.All, cordoned)
}

// addMaintenance adds the holds, the cordon and the overrides that the pod obeys to its heartbeat.
func (pod *Pod) addMaintenance(info *fleet.Info) {
	maintenance, now := pod.shared.maintenance.Load(), pod.clock.StoreTime()
	info.Held = slices.DeleteFunc(slices.Clone(pod.opts.Queues), func(queue string) bool { return !maintenance.OnHold(queue, now) })
	info.HeldStrictly = slices.DeleteFunc(slices.Clone(info.Held), func(queue string) bool { return !maintenance.OnStrictHold(queue, now) })
	info.Cordoned = maintenance.Cordoned(pod.opts.Name)
	info.Overrides = new(pod.shared.obeyedOverrides.Load())
	info.Full = info.Full || info.Cordoned // pods of every version bypass a full pod
}

// finishingQueues returns the queues in which the pod still has runs that a hold or a cordon would
// not let start, for core.Pod.Finishing. Only the event loop may call it.
func (pod *Pod) finishingQueues() (queues []string) {
	maintenance := pod.shared.maintenance.Load()
	if maintenance == nil || len(maintenance.Holds) == 0 && !maintenance.Cordoned(pod.opts.Name) {
		return nil
	}
	// A handler can outlast its claim, and a claim lasts until the outcome is stored.
	classes := maps.Clone(pod.runs.byClass)
	for _, held := range pod.runs.byClaim {
		classes = lazymap.Set(classes, held.class, 1)
	}
	for class, runs := range classes {
		if runs > 0 && pod.holdsBackClass(class) {
			queues = append(queues, class.queue)
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}
