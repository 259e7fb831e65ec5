package core

import (
	"context"
	"reflect"
	"slices"
	"time"
)

// controlPoll is how often a pod reads the maintenance state and the move, in case a notification was lost.
const controlPoll = 15 * time.Second

// followControl updates the pod's view of the maintenance state and of the store's move. After a move
// has finished, it has the host release the jobs that still wait for that move.
func (g *engine) followControl(ctx context.Context) time.Duration {
	if g.readControl(ctx) != nil {
		return heartbeatInterval
	}
	if mv := g.shared.move.Load(); mv != nil && mv.hasAllJobs() {
		g.host.MoveFinished(ctx, mv.ID)
	}
	return afterInterval
}

// readControl reads the maintenance state and the move. A pod claims nothing until this has succeeded once.
func (g *engine) readControl(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, g.opts.SessionTTL/2)
	defer cancel()
	m, mv, err := readMaintenance(call, g.client)
	if err != nil {
		if ctx.Err() == nil {
			g.markStoreDown(err)
		}
		return err
	}
	g.logMove(ctx, g.shared.move.Swap(mv), mv)
	if old := g.shared.maintenance.Swap(&m); old != nil && !reflect.DeepEqual(*old, m) {
		g.inbox.call(func(clockReading) {
			g.publishStatus()
			g.fleet.sessions.requestHeartbeat() // confirms the change
		})
		g.shared.idle.end(g.clock.now().mono)
	}
	return nil
}

// onHold reports whether the pod must start no runs from the queue (R36).
func (g *engine) onHold(queue string) bool {
	m := g.shared.maintenance.Load()
	return m == nil || m.cordons(g.opts.Name) || len(m.Holds) > 0 && m.holds(queue, g.clock.storeTime())
}

// isCordoned reports whether the pod with the given session obeys a cordon.
func (g *engine) isCordoned(session string) bool {
	return g.fleet.view != nil && slices.ContainsFunc(g.fleet.view.all, func(p *peer) bool { return p.ID == session && p.info.Cordoned })
}

// addMaintenance adds the holds and the cordon that the pod obeys to its heartbeat.
func (g *engine) addMaintenance(info *podInfo) {
	m, now := g.shared.maintenance.Load(), g.clock.storeTime()
	info.Held = slices.DeleteFunc(slices.Clone(g.opts.Queues), func(queue string) bool { return !m.holds(queue, now) })
	info.Cordoned = m.cordons(g.opts.Name)
	info.Full = info.Full || info.Cordoned // pods of every version bypass a full pod
}

// finishingQueues returns the value for [Pod.Finishing]. Only the event loop may call it.
func (g *engine) finishingQueues() (queues []string) {
	m := g.shared.maintenance.Load()
	for i := 0; m != nil && i < len(m.Holds); i++ {
		if queue := m.Holds[i].Queue; slices.Contains(g.opts.Queues, queue) {
			for _, h := range g.runs.byClaim {
				if h.spec.queue() == queue {
					queues = append(queues, queue)
					break
				}
			}
		}
	}
	return queues
}
