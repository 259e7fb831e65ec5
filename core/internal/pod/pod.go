// Package pod holds the jobs that one pod has found, writes their changes, and connects the parts that find,
// choose and execute runs. DESIGN.md explains the rules.
package pod

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/failover"
	"github.com/belfry-io/belfry/core/internal/feed"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/liveoutput"
	"github.com/belfry-io/belfry/core/internal/outbox"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/runnable"
	"github.com/belfry-io/belfry/core/internal/runner"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/shutdown"
)

// A Pod claims and runs jobs. A single goroutine, the event loop, owns the jobs that the pod holds. Other
// goroutines call the store and run handlers, and they post their results to the loop. As a result, no
// lock is held during a call to the clock or the store.
type Pod struct {
	opts     *Options
	host     Host
	client   *storeio.Client
	clock    *clock.Clock
	loop     *eventloop.Loop
	inbox    inbox
	status   *Status
	sessions *fleet.SessionManager
	fatal    chan error // the store was closed

	// newerStore ends, with the error as its cause, when the store gets a format that is too new.
	newerStore    context.Context //nolint:containedctx // a signal that has a cause
	stopForFormat context.CancelCauseFunc

	// The parts. Each owns its state, and none knows the Pod.
	store     *failover.Monitor
	filter    *runnable.Filter
	finder    *finder.Finder
	feed      *feed.Feed
	plan      *plan.Plan
	slots     *slots.Table
	groups    *groupRecords
	admission *heldAdmission
	runner    *runner.Runner
	outbox    *outbox.Courier
	holder    *holder
	everyPod  *everyPod
	heartbeat *heartbeat

	// These fields belong to the event loop.
	session     *ownSession
	fleet       *fleetState
	jobs        heldJobs
	runs        heldRuns
	commits     commitState
	overrides   heldOverrides
	env         step.Env      // the fields that are the same for every state transition
	now         clock.Reading // when the loop last woke
	stale       staleJobs
	refreshedAt time.Duration // see refreshOverdue
	checkedAt   time.Duration // see stopUnrenewedRuns
}

// Status returns what other goroutines may know about the pod.
func (pod *Pod) Status() *Status { return pod.status }

// Run starts the pod's goroutines and blocks until ctx ends, the store is closed or its format
// becomes too new. It then drains the pod, stops the finder and the duties, and ends the session. The
// event loop stops last.
func (pod *Pod) Run(ctx context.Context) error {
	pod.newerStore, pod.stopForFormat = context.WithCancelCause(context.WithoutCancel(ctx))
	defer pod.stopForFormat(nil)
	_ = pod.readControl(ctx) // followControl retries
	base, cancelBase := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelBase()
	pod.loop.Begin(base)
	pod.session.parent = base
	adoption := pod.store.AdoptRollbacks(ctx)

	pod.runner.Begin(base)
	stopLoop := start(context.WithoutCancel(ctx), pod.runLoop)
	stopSessions := start(base, func(ctx context.Context) {
		if err := pod.sessions.Run(ctx); errors.Is(err, errs.ErrClosed) {
			pod.fatal <- err
		}
	})
	stopFinder := start(base, func(ctx context.Context) { pod.finder.Run(ctx, pod.feed) })
	output := liveoutput.New(base, liveoutput.Config{Client: pod.client, Stripes: len(pod.finder.Stripes), Timeout: pod.opts.SessionTTL, Sources: pod.outputSources})
	duties := duty.NewRunner(base, pod.status.Duty)
	duties.Start(
		duty.Duty{On: duty.EveryPod, Interval: records.MaintenancePoll, AtStart: true, Wake: pod.filter.Outdated(), Run: pod.followControl},
		duty.Duty{On: duty.ClaimingPods, Interval: groupExpiryInterval, Run: pod.groups.expire},
	)
	duties.Start(slices.Concat(pod.finder.Duties(), output.Duties(), adoption, pod.host.Duties())...)

	var err error
	select {
	case <-ctx.Done():
	case <-pod.newerStore.Done():
	case err = <-pod.fatal:
	}
	deadlines := shutdown.Begin(ctx, pod.opts.Drain)
	if err == nil {
		err = pod.drain(deadlines)
	}
	defer time.AfterFunc(deadlines.Pod.Left(), cancelBase).Stop() // no store call outlasts base
	if errors.Is(err, errs.ErrClosed) {
		pod.abandonRuns(deadlines)
	}

	stopFinder()
	duties.Stop()
	output.Close()
	stopSessions()
	// Cancel the contexts of locks before another pod can acquire them.
	pod.loop.Call(func(clock.Reading) { pod.session.end(errs.ErrSessionLost) })
	if !errors.Is(err, errs.ErrClosed) {
		_ = pod.sessions.End(base) // on failure, the other pods expire the session after its TTL
	}

	cancelBase()
	stopLoop()
	pod.loop.Wait()
	if cause := context.Cause(pod.newerStore); cause != nil {
		return errors.Join(cause, err)
	}
	return err
}

// start calls run on a new goroutine. The result cancels its context, and waits until it has returned.
func start(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}
