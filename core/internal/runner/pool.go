package runner

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// A workerPool executes ready runs on up to limit goroutines, highest priority first.
//
// Brief runs that become ready together share a few goroutines, which is much cheaper than one
// goroutine per run. A run that blocks unexpectedly must not delay the others, so the number of
// goroutines doubles whenever a run has waited for a millisecond.
type workerPool struct {
	run   func(*Call)
	idle  func() // called by a worker that has run out of work
	limit int

	mu      sync.Mutex
	ready   []*Call // highest priority first
	workers int
	taken   int
	watched bool
}

// briefPerWorker is roughly the number of brief runs that one goroutine executes in a millisecond.
const briefPerWorker = 512

// briefRun is the duration below which a run counts as brief. A brief run needs neither its own
// goroutine nor an immediate wake-up of the event loop.
const briefRun = clock.Millisecond

// work queues runs and starts workers for them. The calling goroutine becomes the first of those, unless
// all workers are busy.
func (p *workerPool) work(calls []*Call) {
	if len(calls) > 0 && p.push(calls) {
		p.serve()
	}
}

func (p *workerPool) push(calls []*Call) (callerWorks bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = append(p.ready, calls...)
	sortByPriority(p.ready)
	if p.workers == p.limit {
		return false
	}

	p.workers++
	more := min(len(calls)/briefPerWorker, 3)
	for _, c := range calls {
		if !c.brief {
			more++
		}
	}
	started := 1 + p.grow(min(more, len(p.ready)-1))
	if !p.watched && len(p.ready) > started {
		p.watched = true
		p.watch()
	}
	return true
}

func (p *workerPool) serve() {
	defer p.idle()
	c := p.take()
	defer func() {
		if c != nil { // its handler has called runtime.Goexit
			go p.serve()
		}
	}()
	for ; c != nil; c = p.take() {
		p.run(c)
	}
}

// grow starts up to n workers, limited by the number of waiting runs and the pool's limit. It
// returns the number started.
func (p *workerPool) grow(n int) (started int) {
	started = max(0, min(n, len(p.ready), p.limit-p.workers))
	for range started {
		p.workers++
		go p.serve()
	}
	return started
}

// watch doubles the number of workers if any of the currently queued runs is still waiting after a
// millisecond.
func (p *workerPool) watch() {
	all := p.taken + len(p.ready)
	time.AfterFunc(time.Millisecond, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.taken < all {
			p.grow(max(p.workers, 1))
		}
		p.watched = len(p.ready) > 0 && p.workers < p.limit
		if p.watched {
			p.watch()
		}
	})
}

// poolProgress is a snapshot of the worker pool's state.
type poolProgress struct {
	taken    int  // total number of runs taken from the queue
	full     bool // all workers are busy
	cpuBound bool // runs are waiting although workers are free, so the CPU is the bottleneck
}

func (p *workerPool) progress() poolProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	full := p.workers >= p.limit
	return poolProgress{taken: p.taken, full: full, cpuBound: !full && len(p.ready) > 0}
}

// takeWaiting removes and returns the queued runs if all workers are busy. An every-pod run belongs to this
// pod, and stays.
func (p *workerPool) takeWaiting() (taken []*Call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = slices.DeleteFunc(p.ready, func(c *Call) bool {
		leaves := p.workers == p.limit && c.Spec.EveryPod == ""
		if leaves {
			taken = append(taken, c)
		}
		return leaves
	})
	return taken
}

// take returns the next run for a worker. If there is none, that worker must end.
func (p *workerPool) take() *Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.ready) == 0 {
		p.workers--
		return nil
	}
	c := p.ready[0]
	p.ready[0] = nil
	p.ready = p.ready[1:]
	p.taken++
	return c
}

// sortByPriority sorts runs by descending priority. It is optimised for the common case that all
// priorities are equal.
func sortByPriority(runs []*Call) {
	higher := func(a, b *Call) int { return cmp.Compare(b.priority, a.priority) }
	if !slices.IsSortedFunc(runs, higher) {
		slices.SortStableFunc(runs, higher)
	}
}
