package pod

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// New returns a pod that has not been started.
func New(opts *Options, client *storeio.Client, stripes int, handlers map[string]Handler, host Host) *Pod {
	pod := &Pod{
		dependencies: dependencies{
			opts:       opts,
			host:       host,
			client:     client,
			store:      client.Store,
			clock:      client.Clock,
			stripes:    stripes,
			handlers:   handlers,
			specs:      jobdef.NewCache(),
			deliveries: newDeliveryLocks(),
		},
		inbox:          inbox{wake: make(chan struct{}, 1)},
		shared:         sharedState{queues: newQueueStates(opts.Queues), scan: newScanSignals(), watchFilter: make(chan watchFilter, 1)},
		controlChanged: make(chan struct{}, 1),
		fleet:          fleetState{unserved: map[string]clock.Micros{}, assigner: assign.NewAssigner(stripes)},
		jobs:           jobTable{byKey: map[string]*heldJob{}},
		runs:           heldRuns{byClaim: map[string]*heldRun{}, adopted: adoptedRuns{}},
		stopLoop:       make(chan struct{}),
		stopDispatcher: make(chan struct{}),
		fatal:          make(chan error, 1),
		admission:      heldAdmission{Controller: admission.New(opts.workers())},
		overrides:      heldOverrides{nextEnd: clock.Never},
	}
	pod.runs.stuck.Store(&fleet.Stuck{})
	pod.self.admission = pod.admission.Status()
	pod.allStripes = pod.newReader().stripes(0, stripes)
	pod.lanes = newHeldLanes(pod)
	pod.plan = plan.New(plan.Config{Workers: opts.Concurrency, TaskWorkers: opts.Concurrency - opts.ReservedWorkers, Queues: opts.Queues}, &pod.lanes)
	member := keyspace.NewID()
	pod.slots = slots.New(slots.Config{
		Member:     member,
		Stripes:    stripes,
		Queues:     opts.Queues,
		Lanes:      pod.lanes.Dispatcher,
		Rand:       rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		IdleHelper: pod.isIdleHelper,
	})
	pod.clients.owners.pod = pod

	pod.env = step.Env{
		TTL:         clock.FromDuration(opts.SessionTTL),
		Alive:       pod.fleet.alive,
		Reconnected: pod.fleet.reconnected,
		Pods:        pod.eligiblePods,
		Held:        pod.runs.holds,
		Cordoned:    pod.isCordoned,
		Declines:    pod.declinesRun,
		NextClaim:   pod.session.nextClaim,
	}
	pod.fleet.sessions = fleet.NewSessionManager(client.Store, client.Clock, opts.Name, opts.SessionTTL, pod.sessionHooks())
	pod.groups = groupRecords{member: member, client: client, sessions: pod.fleet.sessions, shared: &pod.shared, timeout: opts.SessionTTL / 2}
	pod.groups.found = func(name string) { pod.inbox.call(func(clock.Reading) { pod.slots.Found(name) }) }

	workers := &workerPool{run: pod.execute, idle: func() { pod.inbox.flush(pod.clock.Now().Mono) }, limit: opts.Concurrency}
	pod.runs.dispatcher = newDispatcher(pod.clock, workers)
	return pod
}

// Run starts the pod's goroutines and blocks until ctx ends or the store is closed. It then drains
// the pod, stops the due-index readers and the duties, and ends the session. The event loop stops
// last.
func (pod *Pod) Run(ctx context.Context) error {
	_ = pod.readControl(ctx) // followControl retries
	base, cancelBase := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelBase()
	pod.base = base
	pod.values = handlerParent(base)
	sessionCtx, stopSessions := context.WithCancel(base)
	readCtx, stopReaders := context.WithCancel(base)

	if store, ok := pod.store.(rollbackReporter); ok && pod.opts.Adopt {
		pod.adoptAtStart(ctx, store)
	}

	pod.loops.Go(func() { pod.loop(pod.stopLoop) })
	pod.loops.Go(func() { pod.runs.dispatcher.loop(pod.stopDispatcher) })
	pod.sessionWG.Go(func() {
		if err := pod.fleet.sessions.Run(sessionCtx); errors.Is(err, errs.ErrClosed) {
			pod.fatal <- err
		}
	})
	pod.startReaders(readCtx)
	output := pod.publisher()
	duties := duty.NewRunner(readCtx, pod.DutyStatus)
	duties.Start(pod.duties(output)...)

	var err error
	select {
	case <-ctx.Done():
		err = pod.drain()
	case err = <-pod.fatal:
	}
	if errors.Is(err, errs.ErrClosed) {
		pod.abort()
	}

	stopReaders()
	pod.readers.Wait()
	duties.Stop()
	output.publish(nil) // deletes the output records

	stopSessions()
	pod.sessionWG.Wait()
	pod.call(func(clock.Reading) {
		if pod.session.end != nil {
			pod.session.end(errs.ErrSessionLost) // cancel lock contexts before another pod can acquire the locks
		}
	})
	if !errors.Is(err, errs.ErrClosed) {
		_ = pod.fleet.sessions.End(base) // on failure, the other pods expire the session after its TTL
	}

	cancelBase()
	close(pod.stopLoop)
	close(pod.stopDispatcher)
	pod.loops.Wait()
	pod.tasks.Wait()
	return err
}

// startReaders starts the goroutines that find due jobs until ctx ends.
func (pod *Pod) startReaders(ctx context.Context) {
	pod.readers.Go(func() { pod.newReader().sweep(ctx) })
	pod.readers.Go(func() { pod.newReader().watch(ctx) })
	pod.readers.Go(func() { pod.newReader().scanLanes(ctx) })
	pod.readers.Go(func() { pod.newReader().scanLongLines(ctx) })
	pod.readers.Go(func() { pod.newReader().findMonitoringJobs(ctx) })
	for i := range pod.shared.queues {
		pod.readers.Go(func() { pod.newReader().prefetch(ctx, &pod.shared.queues[i]) })
		pod.readers.Go(func() { pod.newReader().readBacklogs(ctx, &pod.shared.queues[i]) })
	}
}

// call runs f on the event loop and waits for it to return.
func (pod *Pod) call(f func(clock.Reading)) {
	done := make(chan struct{})
	pod.inbox.call(func(now clock.Reading) {
		f(now)
		close(done)
	})
	<-done
}
