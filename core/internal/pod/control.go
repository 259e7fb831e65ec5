package pod

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/records"
)

// followControl updates the pod's view of the maintenance state and of the store's move. After a move
// has finished, it has the host release the jobs that still wait for that move.
func (pod *Pod) followControl(ctx context.Context) time.Duration {
	if pod.readControl(ctx) != nil {
		return fleet.HeartbeatInterval
	}
	if move := pod.shared.move.Load(); move != nil && move.HasAllJobs() {
		pod.host.MoveFinished(ctx, move.ID)
	}
	return duty.AfterInterval
}

// readControl reads the maintenance state and the move. A pod claims nothing until this has succeeded once.
func (pod *Pod) readControl(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, pod.opts.SessionTTL/2)
	defer cancel()
	m, move, err := records.ReadMaintenance(call, pod.client)
	if err != nil {
		if ctx.Err() == nil {
			pod.markStoreDown(err)
		}
		return err
	}
	pod.logMove(ctx, pod.shared.move.Swap(move), move)
	if old := pod.shared.maintenance.Swap(&m); old != nil && !reflect.DeepEqual(*old, m) {
		pod.inbox.call(func(clock.Reading) {
			pod.publishStatus()
			pod.fleet.sessions.RequestHeartbeat() // confirms the change
		})
		pod.shared.idle.end(pod.clock.Now().Mono)
	}
	return nil
}

// onHold reports whether the pod must start no runs from the queue (R36).
func (pod *Pod) onHold(queue string) bool {
	m := pod.shared.maintenance.Load()
	return m == nil || m.Cordoned(pod.opts.Name) || len(m.Holds) > 0 && m.OnHold(queue, pod.clock.StoreTime())
}

// isCordoned reports whether the pod with the given session obeys a cordon.
func (pod *Pod) isCordoned(session string) bool {
	return pod.fleet.view != nil && slices.ContainsFunc(pod.fleet.view.All, func(p *fleet.Peer) bool { return p.ID == session && p.Status.Cordoned })
}

// addMaintenance adds the holds and the cordon that the pod obeys to its heartbeat.
func (pod *Pod) addMaintenance(info *fleet.Info) {
	m, now := pod.shared.maintenance.Load(), pod.clock.StoreTime()
	info.Held = slices.DeleteFunc(slices.Clone(pod.opts.Queues), func(queue string) bool { return !m.OnHold(queue, now) })
	info.Cordoned = m.Cordoned(pod.opts.Name)
	info.Full = info.Full || info.Cordoned // pods of every version bypass a full pod
}

// finishingQueues returns the value for [Pod.Finishing]. Only the event loop may call it.
func (pod *Pod) finishingQueues() (queues []string) {
	m := pod.shared.maintenance.Load()
	for i := 0; m != nil && i < len(m.Holds); i++ {
		if queue := m.Holds[i].Queue; slices.Contains(pod.opts.Queues, queue) {
			for _, held := range pod.runs.byClaim {
				if held.spec.QueueName() == queue {
					queues = append(queues, queue)
					break
				}
			}
		}
	}
	return queues
}
