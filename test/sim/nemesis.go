//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// A nemesis injects faults into the pods and the server.
type nemesis struct {
	w    *world
	ctx  context.Context //nolint:containedctx // parent context of the pods
	r    *rand.Rand
	pods []*pod // current pods; a new pod takes the index of the pod it replaces
	n    int
}

func (n *nemesis) next() int {
	n.n++
	return n.n
}

// later calls f after d, unless the simulation ends first.
func (n *nemesis) later(d time.Duration, f func()) {
	n.w.life.Go(func() {
		if n.w.pause(d) {
			f()
		}
	})
}

func (n *nemesis) inject(what string) {
	i := n.r.IntN(len(n.pods))
	p, w := n.pods[i], n.w
	d := time.Duration(n.r.Int64N(int64(3 * w.TTL)))
	if w.spares(p, what) {
		return
	}
	switch what {
	case "kill":
		w.count.kills.Add(1)
		p.kill()
		n.replace(i, d)
	case "drain":
		w.count.drains.Add(1)
		p.stop()
		n.replace(i, d)
	case "freeze":
		w.count.freezes.Add(1)
		if n.r.IntN(2) == 0 {
			d /= 10
		}
		p.freeze()
		n.later(d, p.thaw)
	case "cut":
		n.cut(p, d/2)
	case "jump":
		p.jump(w.drawSkew(n.r, p))
	case "stall":
		w.noteFault("the server stalls for 600ms")
		w.server.stall(600 * time.Millisecond)
	case "moved":
		n.failover(0)
	case "failover":
		n.failover(1 + n.r.IntN(12))
	case "restore":
		n.restore()
	default:
		n.injectRaft(what, i, d)
	}
}

// replace starts a new pod at index i, whose previous pod has exited or is exiting.
func (n *nemesis) replace(i int, d time.Duration) {
	name := fmt.Sprintf("p%d", n.next())
	r := n.w.fork()
	if !n.w.pause(min(d, 2*time.Second)) {
		return
	}
	n.pods[i] = n.w.newPodAt(n.ctx, name, r, false, n.pods[i].site)
}

// cut disconnects a pod from the network for d.
func (n *nemesis) cut(p *pod, d time.Duration) {
	set := func(v bool) {
		p.conn.setCut(v)
		n.w.noteFault("%s: partitioned %v", p.name, v)
	}
	undo := n.w.isolate(p)
	set(true)
	n.later(d, func() { set(false); undo() })
}

// failover switches to a new server that lacks up to the given number of recent commits.
func (n *nemesis) failover(commits int) {
	outage := 40*time.Millisecond + time.Duration(n.r.Int64N(int64(time.Second)))
	offset := time.Duration(n.r.IntN(2*int(maxOffset)) - int(maxOffset))
	lost := n.w.server.failover(commits, outage, offset)
	if lost > 0 {
		n.w.check.lostCommits()
	}
	n.w.count.failovers.Add(1)
	n.w.count.lost.Add(uint64(lost))
	n.w.noteFault("failover to %s after %v: %d commits are lost and its clock is off by %v", n.w.server.named(), outage, lost, offset)
}

// restore rolls the store back, as a restore from a backup does, and adopts it at once.
func (n *nemesis) restore() {
	n.failover(1 + n.r.IntN(100))
	s := n.w.server
	s.mu.Lock()
	defer s.mu.Unlock()
	s.life++
}

// maxOffset is the maximum offset of a server's clock.
const maxOffset = 4 * time.Millisecond
