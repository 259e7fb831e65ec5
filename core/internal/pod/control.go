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
func (g *Pod) followControl(ctx context.Context) time.Duration {
	if g.readControl(ctx) != nil {
		return fleet.HeartbeatInterval
	}
	if mv := g.shared.move.Load(); mv != nil && mv.HasAllJobs() {
		g.host.MoveFinished(ctx, mv.ID)
	}
	return duty.AfterInterval
}

// readControl reads the maintenance state and the move. A pod claims nothing until this has succeeded once.
func (g *Pod) readControl(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, g.opts.SessionTTL/2)
	defer cancel()
	m, mv, err := records.ReadMaintenance(call, g.client)
	if err != nil {
		if ctx.Err() == nil {
			g.markStoreDown(err)
		}
		return err
	}
	g.logMove(ctx, g.shared.move.Swap(mv), mv)
	if old := g.shared.maintenance.Swap(&m); old != nil && !reflect.DeepEqual(*old, m) {
		g.inbox.call(func(clock.Reading) {
			g.publishStatus()
			g.fleet.sessions.RequestHeartbeat() // confirms the change
		})
		g.shared.idle.end(g.clock.Now().Mono)
	}
	return nil
}

// onHold reports whether the pod must start no runs from the queue (R36).
func (g *Pod) onHold(queue string) bool {
	m := g.shared.maintenance.Load()
	return m == nil || m.Cordoned(g.opts.Name) || len(m.Holds) > 0 && m.OnHold(queue, g.clock.StoreTime())
}

// isCordoned reports whether the pod with the given session obeys a cordon.
func (g *Pod) isCordoned(session string) bool {
	return g.fleet.view != nil && slices.ContainsFunc(g.fleet.view.All, func(p *fleet.Peer) bool { return p.ID == session && p.Status.Cordoned })
}

// addMaintenance adds the holds and the cordon that the pod obeys to its heartbeat.
func (g *Pod) addMaintenance(info *fleet.Info) {
	m, now := g.shared.maintenance.Load(), g.clock.StoreTime()
	info.Held = slices.DeleteFunc(slices.Clone(g.opts.Queues), func(queue string) bool { return !m.OnHold(queue, now) })
	info.Cordoned = m.Cordoned(g.opts.Name)
	info.Full = info.Full || info.Cordoned // pods of every version bypass a full pod
}

// finishingQueues returns the value for [Pod.Finishing]. Only the event loop may call it.
func (g *Pod) finishingQueues() (queues []string) {
	m := g.shared.maintenance.Load()
	for i := 0; m != nil && i < len(m.Holds); i++ {
		if queue := m.Holds[i].Queue; slices.Contains(g.opts.Queues, queue) {
			for _, h := range g.runs.byClaim {
				if h.spec.QueueName() == queue {
					queues = append(queues, queue)
					break
				}
			}
		}
	}
	return queues
}
