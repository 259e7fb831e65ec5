//go:build belfrysim

package sim

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// If the store has no clock, the guarantees are relative to the median of the pods' clocks. The
// simulation therefore keeps a majority of those clocks accurate to a few milliseconds.
const (
	rightSkew = 5 * time.Millisecond
	band      = 20 * time.Millisecond // how far a pod may be ahead of the median (guarantee 5)
	steady    = 5 * time.Second       // time after a fault until a pod's clock counts as reliable again
)

// withoutClock configures a simulation whose store has no clock. If push is true, the store
// notifies pods of each heartbeat. Otherwise the pods poll for heartbeats.
func withoutClock(push bool) func(*Shape) {
	return func(s *Shape) {
		s.NoClock, s.PushHeartbeats, s.Weak = true, push, false
		s.Pods = max(s.Pods, 5)
		// A store that loses acknowledged commits needs a clock to keep fencing tokens increasing.
		s.Nemesis = slices.DeleteFunc(s.Nemesis, func(n string) bool { return n == "failover" })
		s.Nemesis = append(s.Nemesis, "jump", "jump")
	}
}

// aheadBound returns how far a pod may be ahead of the accurate clocks.
func (w *world) aheadBound() time.Duration {
	if w.PushHeartbeats {
		return rightSkew + band
	}
	return rightSkew + band + polling
}

// ahead returns how far a pod may be ahead of the clock that the checks use.
func (w *world) ahead() time.Duration {
	if w.NoClock {
		return w.aheadBound()
	}
	return 0
}

// polling is how long a heartbeat may go unnoticed by pods that poll.
const polling = time.Second

// drawClock returns a random clock offset for a pod. It returns a large offset only if enough other
// pods have accurate clocks.
func (w *world) drawClock(r *rand.Rand, of *pod) time.Duration {
	right := time.Duration(r.Int64N(int64(2*rightSkew))) - rightSkew
	kind, ahead := r.IntN(6), r.IntN(2) == 0
	by := 50*time.Millisecond + time.Duration(r.Int64N(int64(1400*time.Millisecond)))
	sound, odd := w.countClocks(of)
	if kind < 1 || !w.faulty() || sound < 2*(odd+1)+1 {
		return right
	}
	switch kind {
	case 1, 2:
	case 3:
		by = 24 * time.Hour
	default:
		if by = 3 * time.Second; !w.PushHeartbeats {
			by = 5 * time.Second // a polling pod knows the other clocks only to within a second
		}
	}
	if ahead {
		return by
	}
	return -by
}

// countClocks counts the live pods other than but. It returns how many have a reliable clock, and
// how many have a clock that is skewed or has jumped recently.
func (w *world) countClocks(but *pod) (sound, odd int) {
	for _, p := range w.everyPod() {
		switch p.mu.Lock(); {
		case p == but, p.killed:
		case p.isOdd(), time.Since(p.jumped) < steady:
			odd++
		case !p.leaving && p.frozen == nil && p.conn.undisturbed(steady):
			sound++
		}
		p.mu.Unlock()
	}
	return sound, odd
}

// everyPod returns all pods that were ever started.
func (w *world) everyPod() []*pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.pods)
}

func (p *pod) isOdd() bool { return time.Duration(p.skew.Load()).Abs() > rightSkew }

// isWrong reports whether, since before t, the pod's clock has been so far off that the pod must
// not claim.
func (p *pod) isWrong(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Duration(p.skew.Load()).Abs() > 2*time.Second && t.Sub(p.jumped) > 100*time.Millisecond
}

// mayCountAsWrong reports whether the pod's clock is wrong, or has been set without coming within the
// one second that a wrong clock must reach.
func (p *pod) mayCountAsWrong() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	skew := time.Duration(p.skew.Load()).Abs()
	return skew > 2*time.Second || skew > time.Second && !p.jumped.IsZero()
}

// spares reports whether a fault must not be injected into p, because the remaining accurate clocks
// would lose their majority.
func (w *world) spares(p *pod, what string) bool {
	if !w.NoClock || what == "jump" || what == "stall" || what == "moved" || p.isOdd() {
		return false
	}
	sound, odd := w.countClocks(p)
	return sound < 2*odd+1
}

// setCut partitions the client from the server, or ends the partition.
func (c *conn) setCut(cut bool) {
	c.mu.Lock()
	c.cut = cut
	c.mu.Unlock()
	c.woken()
}

// woken records that the client may have missed heartbeats until now.
func (c *conn) woken() {
	c.mu.Lock()
	c.woke = time.Now()
	c.mu.Unlock()
}

// undisturbed reports whether the client has been able to receive heartbeats for the last d.
func (c *conn) undisturbed(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.cut && time.Since(c.woke) > d
}

// Sessions implements [core.Locker]. If the store pushes heartbeats, Sessions also reports when
// each heartbeat arrived, unless the client was frozen or disconnected at that time.
func (c *conn) Sessions(ctx context.Context) ([]core.Session, error) {
	all, err := c.RecordLocker.Sessions(ctx)
	if err != nil || !c.w.PushHeartbeats {
		return all, err
	}
	c.mu.Lock()
	woke := c.woke
	c.mu.Unlock()
	for i := range all {
		made := c.w.server.commitTime(core.SessionPrefix+all[i].ID, all[i].Beat)
		heard := made.Add(c.heartbeatDelay(&all[i]))
		if now := time.Now(); heard.After(now) {
			heard = now
		}
		if made.After(woke) {
			all[i].Heard = heard
		}
	}
	return all, nil
}

// heartbeatDelay returns how long a heartbeat takes to reach this client. The same heartbeat always
// has the same delay.
func (c *conn) heartbeatDelay(s *core.Session) time.Duration {
	h := fnv.New64a()
	_, _ = h.Write([]byte(c.name + s.ID + strconv.FormatUint(s.Beat, 36)))
	r := rand.New(rand.NewPCG(c.w.opts.Seed, h.Sum64()))
	d := c.w.faults.OneWay + time.Duration(r.Int64N(int64(c.w.faults.OneWay)+1))
	if r.Float64() < c.w.faults.Slow {
		d += time.Duration(r.Int64N(int64(time.Second)))
	}
	return d
}

// commitTime returns when a version of a record was committed, or zero if that version has been
// discarded.
func (s *server) commitTime(key string, version uint64) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.keys[key]; p != nil {
		for _, h := range *p {
			if h.Version == version {
				return h.at
			}
		}
	}
	return time.Time{}
}

// A clockWarning identifies the pod that reported a wrong clock and the pod that it reported.
type clockWarning struct{ by, of string }

// named records a pod's clock warning. It fails the simulation if the reported clock is accurate.
func (w *world) named(by string, ev *core.Event) {
	if !w.NoClock {
		return
	}
	text := strings.TrimPrefix(ev.Err.Error(), "the clock of pod ")
	of, _, _ := strings.Cut(text, " ")
	if isClosed(w.stop) { // pods exit one by one, so the median is meaningless
		return
	}
	w.mu.Lock()
	w.clockWarnings[clockWarning{by, of}]++
	w.mu.Unlock()
	for _, p := range w.everyPod() {
		p.mu.Lock()
		right := p.name == of && !p.isOdd() && time.Since(p.jumped) > 2*steady
		p.mu.Unlock()
		if right {
			w.fail("named", "", "%s reports %q, but that clock is accurate", by, ev.Err)
		}
	}
}
