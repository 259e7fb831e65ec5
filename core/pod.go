package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// A pod is one call of [Scheduler.Run]. It owns the engine's goroutines, and starts and stops them
// in order.
type pod struct {
	*engine

	stopLoop       chan struct{}
	stopNotifier   chan struct{}
	stopDispatcher chan struct{}
	workers        *workerPool
	readers        sync.WaitGroup
	sessionWG      sync.WaitGroup
	loops          sync.WaitGroup
	notifierWG     sync.WaitGroup
	fatal          chan error
	cancelled      int // number of handlers cancelled at the drain timeout
}

// newPod returns a pod that has not been started.
func newPod(ctx context.Context, opts *Options, store Store, clock *clock, handlers map[string]Handler, stripes int) *pod {
	g := &engine{
		engineConfig: engineConfig{
			opts: opts, store: store, clock: clock, handlers: handlers, stripes: stripes, base: context.WithoutCancel(ctx),
			notifier: newNotifier(opts), specs: newSpecCache(),
		},
		fleet:  fleet{unserved: map[string]micros{}, assigner: assigner{stripes: stripes, assignments: map[assignmentKey]*assignment{}}},
		jobs:   jobTable{byKey: map[string]*heldJob{}},
		claims: newClaimPlanner(opts.Queues),
		runs:   heldRuns{byClaim: map[string]*heldRun{}, adopted: adoptedRuns{}},
		groups: heldGroups{pod: newID(), byName: map[string]*heldGroup{}, lines: map[line]*heldLine{}},
	}
	g.inbox.wake, g.census.wake = make(chan struct{}, 1), make(chan struct{}, 1)
	g.controlChanged, g.auditAdded = make(chan struct{}, 1), make(chan struct{}, 1)
	g.shared.queues = newQueueStates(opts.Queues)
	g.env = stepEnv{
		TTL: toMicros(opts.SessionTTL), Alive: g.fleet.alive, Reconnected: g.fleet.reconnected,
		Pods: g.eligiblePods, Held: g.runs.holds, Cordoned: g.isCordoned, NextClaim: g.session.nextClaim,
	}
	p := &pod{engine: g, stopLoop: make(chan struct{}), stopNotifier: make(chan struct{}), stopDispatcher: make(chan struct{}), fatal: make(chan error, 1)}
	p.workers = &workerPool{run: g.run, idle: func() { g.inbox.flush(clock.now().mono) }, limit: opts.Concurrency}
	g.runs.dispatcher = &dispatcher{clock: clock, workers: p.workers, wake: make(chan struct{}, 1), groups: map[micros][]*heldRun{}}
	started := micros(0)
	names := append(slices.Sorted(maps.Keys(handlers)), capabilities(handlers)...)
	g.fleet.sessions = &sessionManager{
		store: store, clock: clock, opts: opts, onEvent: g.emitSessionEvent, onStoreError: g.markStoreDown, peers: map[string]*peer{},
		clocks: newPeerClocks(), wrongClocks: map[process]bool{},
		heartbeatSignal: make(chan struct{}, 1), refreshSignal: make(chan struct{}, 1),
		onView:   func(v *clusterView) { g.inbox.call(func(now clockReading) { g.setView(v, now.mono) }) },
		onServer: func(server, epoch string) { g.inbox.call(func(now clockReading) { g.noteServer(server, epoch, now) }) },
		onHeartbeat: func(sess Session) {
			if t := g.shared.scope.Load(); t == nil || t.session != sess.ID { // wake the event loop only for a new session
				g.inbox.call(func(now clockReading) { g.newSession(sess, now) })
			}
		},
		onLost: func(id string, err error) { g.inbox.call(func(now clockReading) { g.loseSession(id, err, now) }) },
		self: func() podInfo {
			if started == 0 {
				started = clock.now().store
			}
			info := g.self.published.Load()
			out := podInfo{
				Started: started, Version: opts.Version, Queues: opts.Queues, Handlers: names, Labels: opts.Labels, Slots: opts.Concurrency,
				Free: opts.Concurrency, Format: formatVersion, AssignmentVersion: assignmentVersion, ReadLead: g.shared.requiredLead(), Sticky: g.shared.stickyRequest(),
				Migrates: true, ArchivesAudit: g.client.archiveAudit != nil,
			}
			if info != nil {
				out.Running, out.Free, out.Full, out.ClockOff = info.busy, opts.Concurrency-info.busy, info.full, info.clockOff
				out.Draining, out.ClaimsUntil, out.Finishing = info.claimsUntil != 0, info.claimsUntil, info.finishing
			}
			g.addMaintenance(&out)
			return out
		},
	}
	return p
}

// run starts the pod's goroutines and blocks until ctx ends or the store is closed. It then drains
// the pod, stops the due-index readers and ends the session. The event loop and the notifier stop
// last.
func (p *pod) run(ctx context.Context) error {
	base, cancelBase := context.WithCancel(p.base)
	defer cancelBase()
	p.base, p.values = base, context.WithoutCancel(base)
	sessionCtx, stopSessions := context.WithCancel(base)
	readCtx, stopReaders := context.WithCancel(base)

	if store, ok := p.store.(RollbackReporter); ok && p.opts.Adopt {
		p.adoptAtStart(ctx, store)
		p.readers.Go(func() { p.watchRollbacks(readCtx, store) })
	}
	p.notifierWG.Go(func() { p.notifier.loop(p.stopNotifier) })
	p.loops.Go(func() { p.loop(p.stopLoop) })
	p.loops.Go(func() { p.runs.dispatcher.loop(p.stopDispatcher) })
	p.sessionWG.Go(func() {
		if err := p.fleet.sessions.run(sessionCtx); errors.Is(err, ErrClosed) {
			p.fatal <- err
		}
	})
	p.startReaders(readCtx)

	var err error
	select {
	case <-ctx.Done():
		err = p.drain()
	case err = <-p.fatal:
	}
	if errors.Is(err, ErrClosed) {
		p.abort()
	}
	stopReaders()
	p.readers.Wait()
	stopSessions()
	p.sessionWG.Wait()
	p.call(func(clockReading) {
		if p.session.end != nil {
			p.session.end(ErrSessionLost) // cancel lock contexts before another pod can acquire the locks
		}
	})
	if !errors.Is(err, ErrClosed) {
		end, cancel := context.WithTimeout(base, 2*time.Second)
		_ = p.fleet.sessions.end(end) // on failure, the other pods expire the session after its TTL
		cancel()
	}
	cancelBase()
	close(p.stopLoop)
	close(p.stopDispatcher)
	p.loops.Wait()
	p.tasks.Wait()
	close(p.stopNotifier)
	p.notifierWG.Wait()
	return err
}

// startReaders starts the goroutines that poll the store until ctx ends.
func (p *pod) startReaders(ctx context.Context) {
	for _, read := range []func(*dueReader, context.Context){
		(*dueReader).sweep, (*dueReader).watch, (*dueReader).discoverLines, (*dueReader).expireFailed, (*dueReader).keepCensus,
		(*dueReader).followControl, (*dueReader).trimAudit, (*dueReader).watchSpace, (*dueReader).expireWithoutSession,
	} {
		p.readers.Go(func() { read(p.newReader(), ctx) })
	}
	for i := range p.shared.queues {
		p.readers.Go(func() { p.newReader().prefetch(ctx, &p.shared.queues[i]) })
		p.readers.Go(func() { p.newReader().readBacklogs(ctx, &p.shared.queues[i]) })
	}
	p.readers.Go(func() { p.publisher().run(ctx) })
}

// publisher returns the outputPublisher for this pod's runs.
func (p *pod) publisher() *outputPublisher {
	return &outputPublisher{g: p.engine, runs: func() (long []*heldRun) {
		if status := p.self.published.Load(); status != nil && status.busy == 0 {
			return nil // do not wake the event loop of an idle pod
		}
		p.call(func(now clockReading) { long = p.longRuns(now) })
		return long
	}}
}

// call runs f on the event loop and waits for it to return.
func (p *pod) call(f func(clockReading)) {
	done := make(chan struct{})
	p.inbox.call(func(now clockReading) {
		f(now)
		close(done)
	})
	<-done
}

// drain shuts the pod down gracefully. It announces a handoff time to the other pods and keeps
// claiming until that time. It then waits until all handlers have returned and their outcomes are
// stored. Handlers that exceed the drain timeout are cancelled, and their runs are recovered as if
// the pod had died.
func (p *pod) drain() error {
	p.call(func(now clockReading) {
		p.drainState.at = p.handoffTime(now.store)
		p.drainState.mono = now.mono + (p.drainState.at - now.store).duration()
		p.publishStatus()
		p.fleet.sessions.requestHeartbeat()
	})
	done := func(now clockReading) bool { return p.drainState.passed(now) && p.idle() }
	if err := p.waitFor(max(p.opts.Drain, 0), done); err == nil || errors.Is(err, ErrClosed) {
		return err
	}
	p.call(func(now clockReading) {
		p.drainState.at, p.drainState.mono = now.store, now.mono
		for _, h := range p.runs.byClaim {
			h.mu.Lock()
			running := h.began && !h.done
			h.mu.Unlock()
			if running {
				p.cancelled++
			}
			p.stop(h, ErrDrained, now)
		}
	})
	err := p.waitFor(abandonAfter+3*time.Second, done)
	switch {
	case p.cancelled > 0 && !errors.Is(err, ErrClosed):
		return ErrDrained
	case errors.Is(err, errBusy):
		return fmt.Errorf("the pod is stopping, but the store did not confirm that it saved the last run outcomes: %w", ErrUncertain)
	}
	return err
}

// handoffTime returns the time at which the pod stops claiming if it starts to drain at now. This
// is the start of the first bucket that the other pods will prefetch after they learn of the drain.
func (g *engine) handoffTime(now micros) micros {
	if g.opts.Drain < 0 {
		return now
	}
	if g.alone() {
		return bucketStart(bucketOf(now) + 1)
	}
	propagation := toMicros(heartbeatInterval) + g.shared.clampLead(&g.shared.leads.most) + g.claims.keepMargin() // buckets prefetched earlier still count on this pod
	return bucketStart(bucketOf(now+min(propagation, toMicros(g.opts.Drain)/4)) + 1)
}

// alone reports whether no other pod is available to serve any of this pod's queues.
func (g *engine) alone() bool {
	if g.fleet.view == nil {
		return true
	}
	other := func(p assignee) bool { return p.session != g.session.id && !p.bypassed && p.claimsUntil == 0 }
	return !slices.ContainsFunc(g.opts.Queues, func(q string) bool { return slices.ContainsFunc(g.fleet.view.pods[q], other) })
}

// abort cancels all runs immediately. It is called when the store has been closed.
func (p *pod) abort() {
	p.call(func(now clockReading) {
		p.drainState.at, p.drainState.mono = now.store, now.mono
		for _, h := range p.runs.byClaim {
			p.stop(h, ErrSessionLost, now)
		}
	})
	_ = p.waitFor(abandonAfter, func(clockReading) bool { return p.runs.busy == 0 }) // handlers that take longer are abandoned
}

// errBusy is returned by waitFor when its time limit expires.
var errBusy = errors.New("timed out while work was still in progress")

// waitFor polls done on the event loop until it returns true. It returns errBusy if limit expires
// first, and ErrClosed if the store is closed.
func (p *pod) waitFor(limit time.Duration, done func(clockReading) bool) error {
	deadline := time.NewTimer(limit)
	defer deadline.Stop()
	for {
		finished := false
		p.call(func(now clockReading) { finished = done(now) })
		if finished {
			return nil
		}
		t := time.NewTimer(20 * time.Millisecond)
		select {
		case <-deadline.C:
			t.Stop()
			return errBusy
		case err := <-p.fatal:
			t.Stop()
			return err
		case <-t.C:
		}
	}
}

// idle reports whether the pod has no runs and no pending writes.
func (g *engine) idle() bool {
	if len(g.runs.byClaim) > 0 || g.commits.inFlight > 0 || g.runs.busy > 0 {
		return false
	}
	for _, j := range g.jobs.byKey {
		if j.change != nil || len(j.events) > 0 {
			return false
		}
	}
	return true
}
