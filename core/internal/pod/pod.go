package pod

import (
	"context"
	"errors"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// New returns a pod that has not been started.
func New(opts *Options, client *storeio.Client, stripes int, handlers map[string]Handler, host Host) *Pod {
	g := &Pod{
		dependencies: dependencies{
			opts:     opts,
			host:     host,
			client:   client,
			store:    client.Store,
			clock:    client.Clock,
			stripes:  stripes,
			handlers: handlers,
			specs:    jobdef.NewCache(),
			lanes:    newLanes(),
		},
		inbox:          inbox{wake: make(chan struct{}, 1)},
		shared:         sharedState{queues: newQueueStates(opts.Queues)},
		clients:        sharedAssigner{assigner: assign.NewAssigner(stripes)},
		controlChanged: make(chan struct{}, 1),
		fleet:          fleetState{unserved: map[string]clock.Micros{}, assigner: assign.NewAssigner(stripes)},
		jobs:           jobTable{byKey: map[string]*heldJob{}},
		claims:         newClaimPlanner(opts.Queues),
		runs:           heldRuns{byClaim: map[string]*heldRun{}, adopted: adoptedRuns{}},
		stopLoop:       make(chan struct{}),
		stopDispatcher: make(chan struct{}),
		fatal:          make(chan error, 1),
		groups:         heldGroups{pod: keyspace.NewID(), byName: map[string]*heldGroup{}, lines: map[step.Line]*heldLine{}},
	}
	g.env = step.Env{
		TTL:         clock.FromDuration(opts.SessionTTL),
		Alive:       g.fleet.alive,
		Reconnected: g.fleet.reconnected,
		Pods:        g.eligiblePods,
		Held:        g.runs.holds,
		Cordoned:    g.isCordoned,
		NextClaim:   g.session.nextClaim,
	}
	g.fleet.sessions = fleet.NewSessionManager(client.Store, client.Clock, opts.Name, opts.SessionTTL, g.sessionHooks())
	workers := &workerPool{run: g.execute, idle: func() { g.inbox.flush(g.clock.Now().Mono) }, limit: opts.Concurrency}
	g.runs.dispatcher = &dispatcher{clock: g.clock, workers: workers, wake: make(chan struct{}, 1), groups: map[clock.Micros][]*heldRun{}}
	return g
}

// Run starts the pod's goroutines and blocks until ctx ends or the store is closed. It then drains
// the pod, stops the due-index readers and the duties, and ends the session. The event loop stops
// last.
func (p *Pod) Run(ctx context.Context) error {
	_ = p.readControl(ctx) // followControl retries
	base, cancelBase := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelBase()
	p.base, p.values = base, context.WithoutCancel(base)
	sessionCtx, stopSessions := context.WithCancel(base)
	readCtx, stopReaders := context.WithCancel(base)

	if store, ok := p.store.(rollbackReporter); ok && p.opts.Adopt {
		p.adoptAtStart(ctx, store)
	}
	p.loops.Go(func() { p.loop(p.stopLoop) })
	p.loops.Go(func() { p.runs.dispatcher.loop(p.stopDispatcher) })
	p.sessionWG.Go(func() {
		if err := p.fleet.sessions.Run(sessionCtx); errors.Is(err, errs.ErrClosed) {
			p.fatal <- err
		}
	})
	p.startReaders(readCtx)
	output := p.publisher()
	duties := duty.NewRunner(readCtx, p.DutyStatus)
	duties.Start(p.duties(output)...)

	var err error
	select {
	case <-ctx.Done():
		err = p.drain()
	case err = <-p.fatal:
	}
	if errors.Is(err, errs.ErrClosed) {
		p.abort()
	}
	stopReaders()
	p.readers.Wait()
	duties.Stop()
	output.publish(nil) // deletes the output records
	stopSessions()
	p.sessionWG.Wait()
	p.call(func(clock.Reading) {
		if p.session.end != nil {
			p.session.end(errs.ErrSessionLost) // cancel lock contexts before another pod can acquire the locks
		}
	})
	if !errors.Is(err, errs.ErrClosed) {
		end, cancel := context.WithTimeout(base, 2*time.Second)
		_ = p.fleet.sessions.End(end) // on failure, the other pods expire the session after its TTL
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
func (p *Pod) startReaders(ctx context.Context) {
	p.readers.Go(func() { p.newReader().sweep(ctx) })
	p.readers.Go(func() { p.newReader().watch(ctx) })
	for i := range p.shared.queues {
		p.readers.Go(func() { p.newReader().prefetch(ctx, &p.shared.queues[i]) })
		p.readers.Go(func() { p.newReader().readBacklogs(ctx, &p.shared.queues[i]) })
	}
}

// call runs f on the event loop and waits for it to return.
func (p *Pod) call(f func(clock.Reading)) {
	done := make(chan struct{})
	p.inbox.call(func(now clock.Reading) {
		f(now)
		close(done)
	})
	<-done
}
