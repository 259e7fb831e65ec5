package core

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A pod is one call of [Scheduler.Run]. It owns the engine's goroutines, and starts and stops them
// in order.
type pod struct {
	*engine

	stopLoop       chan struct{}
	stopDispatcher chan struct{}
	readers        sync.WaitGroup
	sessionWG      sync.WaitGroup
	loops          sync.WaitGroup
	fatal          chan error
	cancelled      int // number of handlers cancelled at the drain timeout
}

// newPod returns a pod that has not been started.
func newPod(opts *Options, client *storeCalls, stripes int, handlers map[string]podHandler, host podHost) *pod {
	g := &engine{
		engineConfig: engineConfig{
			opts:     opts,
			host:     host,
			client:   client,
			store:    client.store,
			clock:    client.clock,
			stripes:  stripes,
			handlers: handlers,
			specs:    newSpecCache(),
			lanes:    newLanes(),
		},
		inbox:          inbox{wake: make(chan struct{}, 1)},
		shared:         sharedState{queues: newQueueStates(opts.Queues)},
		clients:        sharedAssigner{assigner: newAssigner(stripes)},
		controlChanged: make(chan struct{}, 1),
		fleet:          fleet{unserved: map[string]micros{}, assigner: newAssigner(stripes)},
		jobs:           jobTable{byKey: map[string]*heldJob{}},
		claims:         newClaimPlanner(opts.Queues),
		runs:           heldRuns{byClaim: map[string]*heldRun{}, adopted: adoptedRuns{}},
		groups:         heldGroups{pod: newID(), byName: map[string]*heldGroup{}, lines: map[line]*heldLine{}},
	}
	g.env = stepEnv{
		TTL:         toMicros(opts.SessionTTL),
		Alive:       g.fleet.alive,
		Reconnected: g.fleet.reconnected,
		Pods:        g.eligiblePods,
		Held:        g.runs.holds,
		Cordoned:    g.isCordoned,
		NextClaim:   g.session.nextClaim,
	}
	g.fleet.sessions = newSessionManager(client.store, client.clock, opts.Name, opts.SessionTTL, g.sessionHooks())
	workers := &workerPool{run: g.run, idle: func() { g.inbox.flush(g.clock.now().mono) }, limit: opts.Concurrency}
	g.runs.dispatcher = &dispatcher{clock: g.clock, workers: workers, wake: make(chan struct{}, 1), groups: map[micros][]*heldRun{}}
	return &pod{engine: g, stopLoop: make(chan struct{}), stopDispatcher: make(chan struct{}), fatal: make(chan error, 1)}
}

// run starts the pod's goroutines and blocks until ctx ends or the store is closed. It then drains
// the pod, stops the due-index readers and the duties, and ends the session. The event loop stops
// last.
func (p *pod) run(ctx context.Context) error {
	_ = p.readControl(ctx) // followControl retries
	base, cancelBase := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelBase()
	p.base, p.values = base, context.WithoutCancel(base)
	sessionCtx, stopSessions := context.WithCancel(base)
	readCtx, stopReaders := context.WithCancel(base)

	if store, ok := p.store.(RollbackReporter); ok && p.opts.Adopt {
		p.adoptAtStart(ctx, store)
	}
	p.loops.Go(func() { p.loop(p.stopLoop) })
	p.loops.Go(func() { p.runs.dispatcher.loop(p.stopDispatcher) })
	p.sessionWG.Go(func() {
		if err := p.fleet.sessions.run(sessionCtx); errors.Is(err, ErrClosed) {
			p.fatal <- err
		}
	})
	p.startReaders(readCtx)
	output := p.publisher()
	duties := newDutyRunner(readCtx, p.dutyStatus)
	duties.Start(p.duties(output)...)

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
	duties.Stop()
	output.publish(nil) // deletes the output records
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
	return err
}

// startReaders starts the goroutines that find due jobs until ctx ends.
func (p *pod) startReaders(ctx context.Context) {
	p.readers.Go(func() { p.newReader().sweep(ctx) })
	p.readers.Go(func() { p.newReader().watch(ctx) })
	for i := range p.shared.queues {
		p.readers.Go(func() { p.newReader().prefetch(ctx, &p.shared.queues[i]) })
		p.readers.Go(func() { p.newReader().readBacklogs(ctx, &p.shared.queues[i]) })
	}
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
