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
	ready   []*Call // ready[next:] is the queue, highest priority first
	next    int
	workers int
	taken   uint64
	watched bool
	running sync.WaitGroup
}

// initialWorkers is the number of goroutines started for a group of brief runs.
const initialWorkers = 4

// briefRun is the duration below which a run counts as brief. A brief run needs neither its own
// goroutine nor an immediate wake-up of the event loop.
const briefRun = clock.Millisecond

// push queues runs for execution and starts workers for them.
func (p *workerPool) push(group []*Call) {
	if len(group) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == len(p.ready) {
		p.ready = p.ready[:0]
		p.next = 0
	}
	if p.next > len(p.ready)/2 {
		p.ready = append(p.ready[:0], p.ready[p.next:]...)
		p.next = 0
	}
	p.ready = append(p.ready, group...)
	sortByPriority(p.ready[p.next:])

	workers := initialWorkers
	for _, c := range group {
		if !c.brief {
			workers++
		}
	}
	started := p.grow(workers)
	if !p.watched && len(p.ready)-p.next > started {
		p.watched = true
		p.watch()
	}
}

// grow starts up to n workers, limited by the number of waiting runs and the pool's limit. It
// returns the number started.
func (p *workerPool) grow(n int) (started int) {
	started = max(0, min(n, len(p.ready)-p.next, p.limit-p.workers))
	for range started {
		p.workers++
		p.running.Go(p.work)
	}
	return started
}

// watch doubles the number of workers if any of the currently queued runs is still waiting after a
// millisecond.
func (p *workerPool) watch() {
	all := p.taken + uint64(len(p.ready)-p.next) //nolint:gosec // never negative
	p.running.Add(1)
	time.AfterFunc(time.Millisecond, func() {
		defer p.running.Done()
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.taken < all {
			p.grow(max(p.workers, 1))
		}
		p.watched = p.next < len(p.ready) && p.workers < p.limit
		if p.watched {
			p.watch()
		}
	})
}

// poolProgress is a snapshot of the worker pool's state.
type poolProgress struct {
	taken    uint64 // total number of runs taken from the queue
	full     bool   // all workers are in use
	cpuBound bool   // runs are waiting although slots are free, so the CPU is the bottleneck
}

func (p *workerPool) progress() poolProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	full := p.workers >= p.limit
	return poolProgress{taken: p.taken, full: full, cpuBound: !full && p.next < len(p.ready)}
}

// takeWaiting removes and returns the queued runs if all workers are in use.
func (p *workerPool) takeWaiting() []*Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.workers < p.limit {
		return nil
	}
	all := slices.Clone(p.ready[p.next:])
	p.ready = p.ready[:0]
	p.next = 0
	return all
}

// enter registers the calling goroutine as a worker. It returns false if runs are queued or the
// pool is full. After a successful call, the caller executes its runs and then calls leave.
func (p *workerPool) enter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next < len(p.ready) || p.workers >= p.limit {
		return false
	}
	p.workers++
	return true
}

func (p *workerPool) leave() {
	p.idle()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.workers--
	p.grow(1)
}

func (p *workerPool) work() {
	normal := false
	defer func() {
		p.idle()
		if normal {
			return
		}
		p.mu.Lock() // a handler called runtime.Goexit
		defer p.mu.Unlock()
		p.workers--
		p.grow(1)
	}()
	for {
		p.mu.Lock()
		if p.next == len(p.ready) {
			p.workers--
			p.mu.Unlock()
			normal = true
			return
		}
		c := p.ready[p.next]
		p.ready[p.next] = nil
		p.next++
		p.taken++
		p.mu.Unlock()
		p.run(c)
	}
}

// sortByPriority sorts runs by descending priority. It is optimised for the common case that all
// priorities are equal.
func sortByPriority(runs []*Call) {
	higher := func(a, b *Call) int { return cmp.Compare(b.priority, a.priority) }
	if !slices.IsSortedFunc(runs, higher) {
		slices.SortStableFunc(runs, higher)
	}
}
