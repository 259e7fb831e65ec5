//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A pod is a real [core.Scheduler] with a simulated connection, clock and process. The process can
// be frozen or killed.
type pod struct {
	w      *world
	name   string
	queues []string
	conn   *conn
	site   *site // site of the pod's Raft member; nil if the pod is only a client
	sched  *core.Scheduler
	cancel context.CancelFunc
	done   chan struct{}
	skew   atomic.Int64 // wall clock offset in nanoseconds
	dead   chan struct{}

	mu        sync.Mutex
	frozen    chan struct{} // closed when the pod resumes; nil unless it is frozen
	reconnect func()        // restores the pod's network after a freeze
	thawed    time.Time     // when the pod last resumed from a freeze
	jumped    time.Time     // when its wall clock last jumped
	killed    bool
	leaving   bool
}

// newPod starts a pod that serves every queue and has every handler.
func (w *world) newPod(ctx context.Context, name string, r *rand.Rand) *pod {
	return w.newPodAt(ctx, name, r, true, nil)
}

// newPodAt starts a pod, with a Raft member at the given site if that is not nil. Unless all is true,
// the pod lacks some queues and handlers.
func (w *world) newPodAt(ctx context.Context, name string, r *rand.Rand, all bool, at *site) *pod { //nolint:revive // the flag describes the simulated pod
	p := &pod{w: w, name: name, site: at, done: make(chan struct{}), dead: make(chan struct{})}
	p.conn = w.connectAt(name, p.wait, at)
	p.skew.Store(int64(w.drawSkew(r, p)))
	p.queues = []string{core.DefaultQueue}
	for q := range w.Queues - 1 {
		if all || r.IntN(3) > 0 {
			p.queues = append(p.queues, fmt.Sprintf("q%d", q+1))
		}
	}
	s, err := core.New(p.conn.front, &core.Options{
		Name: name, Concurrency: w.Slots, Queues: p.queues, SessionTTL: w.TTL, Drain: time.Duration(r.IntN(4)) * time.Second,
		OnEvent: p.listen, Adopt: true, Now: p.now,
	})
	if err != nil {
		panic(err)
	}
	p.sched = s
	for h := range handlers {
		if all || h == 0 || r.IntN(4) > 0 {
			s.Handle(fmt.Sprintf("h%d", h), p.handle)
		}
	}
	ctx, p.cancel = context.WithCancel(ctx)
	w.mu.Lock()
	w.pods = append(w.pods, p)
	w.mu.Unlock()
	w.noteFault("%s starts, queues %v, its clock is off by %v", name, p.queues, time.Duration(p.skew.Load()))
	w.life.Go(func() {
		defer close(p.done)
		defer p.conn.leave()
		if !p.conn.opened(ctx) {
			return
		}
		err := s.Run(ctx)
		w.noteFault("%s has ended: %v", name, err)
	})
	if w.Locks {
		w.life.Go(func() {
			if p.conn.opened(ctx) {
				p.lockLoop(ctx)
			}
		})
	}
	return p
}

// handlers is the number of distinct handler names. Every pod registers the first.
const handlers = 3

func (w *world) drawSkew(r *rand.Rand, of *pod) time.Duration {
	if w.NoClock {
		return w.drawClock(r, of)
	}
	switch n := r.IntN(8); {
	case n < 4:
		return 0
	case n < 6:
		return time.Duration(r.IntN(20)-10) * time.Millisecond
	case n < 7 || !w.SkewDay:
		return time.Duration(r.IntN(5)-2) * time.Second
	}
	return time.Duration(r.IntN(3)-1) * 24 * time.Hour
}

// wait blocks while the pod is frozen.
func (p *pod) wait() {
	for {
		p.mu.Lock()
		f := p.frozen
		p.mu.Unlock()
		if f == nil {
			return
		}
		<-f
	}
}

// now returns the time on the pod's wall clock.
func (p *pod) now() time.Time {
	p.wait()
	return time.Now().Add(time.Duration(p.skew.Load()))
}

// listen adds the pod's events to the history.
func (p *pod) listen(ev core.Event) {
	p.wait()
	switch ev.Kind { //nolint:exhaustive // the other kinds are logged below
	case core.EventClaimed, core.EventStarted, core.EventEnded, core.EventSkipped:
		return // the checker already logs these
	case core.EventClock:
		p.w.named(p.name, &ev)
	default:
	}
	p.w.note(ev.Trigger.Job, "%s reports %s %s attempt %d: %v", p.name, ev.Kind, ev.Trigger, ev.Attempt, ev.Err)
}

// freeze stops the process, as SIGSTOP does.
func (p *pod) freeze() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.frozen == nil {
		p.frozen = make(chan struct{})
		p.reconnect = p.w.isolate(p)
		p.w.noteFault("%s is frozen", p.name)
	}
}

// jump sets the offset of the pod's wall clock.
func (p *pod) jump(by time.Duration) {
	if old := time.Duration(p.skew.Swap(int64(by))); !p.w.NoClock || (by-old).Abs() > 2*rightSkew {
		p.mu.Lock()
		p.jumped = time.Now()
		p.mu.Unlock()
	}
	p.w.noteFault("%s: its clock is off by %v now", p.name, by)
}

func (p *pod) thaw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.frozen != nil {
		close(p.frozen)
		p.reconnect()
		p.frozen, p.thawed = nil, time.Now()
		p.conn.woken()
		p.w.noteFault("%s is thawed", p.name)
	}
}

// justThawed reports whether the pod has resumed from a freeze at this instant.
func (p *pod) justThawed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.thawed.Equal(time.Now())
}

// kill ends the process, as SIGKILL does. Requests that it has already sent may still arrive.
func (p *pod) kill() {
	p.mu.Lock()
	if p.killed {
		p.mu.Unlock()
		return
	}
	p.killed = true
	close(p.dead)
	p.mu.Unlock()
	p.w.noteFault("%s is killed", p.name)
	_ = p.conn.front.Close()
	p.thaw() // lets the pod's goroutines exit
}

// stop starts a graceful shutdown of the pod.
func (p *pod) stop() {
	p.mu.Lock()
	p.leaving = true
	p.mu.Unlock()
	p.w.noteFault("%s drains", p.name)
	p.cancel()
}

func (p *pod) alive() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.killed
}

// runPods starts the pods and injects faults into them until the fault phase ends.
func (w *world) runPods(ctx context.Context) {
	n := &nemesis{w: w, ctx: ctx, r: w.fork()}
	for range w.Pods {
		n.pods = append(n.pods, w.newPodAt(ctx, fmt.Sprintf("p%d", n.next()), n.r, false, w.siteOf(len(n.pods))))
		if !w.pause(time.Duration(n.r.IntN(400)) * time.Millisecond) {
			break
		}
	}
	switch {
	case w.opts.Script != nil:
		w.opts.Script(ctx, n)
		return
	case len(w.Nemesis) == 0:
		return
	}
	for w.faulty() && w.pause(w.Every/2+time.Duration(n.r.Int64N(int64(w.Every)))) {
		if w.faulty() {
			n.inject(w.Nemesis[n.r.IntN(len(w.Nemesis))])
		}
	}
}

// healAll resumes all frozen pods and ends all network faults.
func (w *world) healAll() {
	for _, p := range w.everyPod() {
		p.thaw()
		p.conn.setCut(false)
	}
	if w.raft != nil {
		w.raft.net.heal()
	}
}

// endPods drains the remaining pods, or kills them if a check has failed.
func (w *world) endPods() {
	w.healAll()
	for _, p := range w.everyPod() {
		if w.violated() {
			p.kill()
		}
		p.cancel()
	}
}
