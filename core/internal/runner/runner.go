// Package runner calls the handlers of a pod's claimed runs when they are due, and collects their results.
// It knows nothing about the store. DESIGN.md describes the life of a call.
package runner

import (
	"context"
	"errors"
	"math"
	"runtime/pprof"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Config holds what a runner needs from its pod.
type Config struct {
	Clock    *clock.Clock
	Workers  admission.Workers
	Handlers map[string]Handler
	Listener report.Listener
	Loop     *eventloop.Loop

	// Check is called on the worker just before the handler. If it returns an error, the call is stopped
	// with that cause.
	Check func(*Call, clock.Reading) error
}

// A Runner executes the calls of one pod. Only the event loop may use it, unless a method says otherwise.
type Runner struct {
	config  Config
	values  context.Context //nolint:containedctx // parent of the handlers' contexts
	timer   *startTimer
	pool    *workerPool
	results results
	busy    int // calls whose last result has not been taken
	working int // those of them that need a worker

	progress     poolProgress
	lastProgress time.Duration // when a worker last took a call or was free

	newlyCancelled eventloop.Mailbox[*Call]
	cancelled      []*Call // calls that were stopped, and whose handlers have not returned
	checkedAt      time.Duration
	stuck          atomic.Pointer[fleet.Stuck] // the counts of the cancelled calls
}

// New returns the runner of a pod.
func New(config Config) *Runner {
	r := &Runner{config: config, results: results{loop: config.Loop}}
	r.stuck.Store(&fleet.Stuck{})
	r.pool = &workerPool{run: r.execute, idle: func() { r.results.flush(config.Clock.Now().Mono) }, limit: config.Workers.Total}
	r.timer = newStartTimer(config.Clock, r.pool)
	return r
}

// Begin sets the context whose values the handlers get. It must precede Add.
func (r *Runner) Begin(ctx context.Context) {
	// Repeating the labels spares withClaimLabel a search of all ancestors for each run.
	r.values = pprof.WithLabels(context.WithoutCancel(ctx), pprof.Labels())
}

// Add prepares a call for a run that the pod has claimed. state is that of its job after the claim. The
// pod then calls Schedule or Stop.
func (r *Runner) Add(c *Call, state *step.State, now clock.Reading) {
	spec, period := c.Spec, c.Spec.Period()
	c.due = c.Run.DueAt(spec)
	c.ready = readyAt(spec, state, &c.Run)
	c.handler = r.config.Handlers[spec.HandlerName()]
	c.priority = spec.Priority
	if c.FromLane {
		c.priority -= 2*jobdef.MaxPriority + 1 // below every job
	}
	c.brief = len(state.Recent) > 0 && state.Recent[len(state.Recent)-1].Duration() < briefRun
	c.awaited = period != 0 && period < clock.Second
	c.lastSuccess = state.LastSuccessFire(spec)
	c.lastAttempt = state.FailureIsFinal(spec, &c.Run, now.Store)
	c.checkpoint = state.Checkpoint
	c.ctx, c.cancel = context.WithCancelCause(withClaimLabel(r.values, c.Run.Claim))
	r.count(c, 1)
}

func (r *Runner) count(c *Call, by int) {
	r.busy += by
	if c.Spec.NeedsWorker() {
		r.working += by
	}
}

// Working returns the number of calls that have a worker or will need one.
func (r *Runner) Working() int { return r.working }

// Schedule has a call executed when it is due. Any goroutine may call it.
func (r *Runner) Schedule(c *Call, now clock.Reading) {
	if c.Spec.NeedsWorker() {
		r.timer.add(c, c.due)
		return
	}
	time.AfterFunc((c.due - now.Store).Duration(), func() {
		defer r.config.Loop.Wake()
		r.execute(c)
	})
}

// Stop cancels a call's context. If the handler has not started, it never will, and the run is returned.
// Any goroutine may call it.
func (r *Runner) Stop(c *Call, cause error, now clock.Reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done || c.cancelledAt != 0 {
		return
	}
	c.cancelledAt = max(now.Mono, 1)
	c.cancel(cause)
	if c.started != 0 {
		r.newlyCancelled.Put(c)
		return
	}

	c.done = true
	c.result = Result{Call: c, Last: true, Type: step.EventReturned, Claim: c.Run.Claim}
	if errors.Is(cause, errs.ErrCancelled) {
		c.result.Type = step.EventFinished
		c.result.Kind = jobtype.Cancelled
		c.result.At = now.Store
	}
	r.results.Send(r.config.Loop, &c.result)
}

// stallThreshold is how long all workers may be busy without a run starting, before the runs count as long.
const stallThreshold = 50 * time.Millisecond

// Advance abandons stuck handlers. If long runs occupy all workers, it returns the runs that wait for one, so
// that other pods can take them and a crash cannot lose them.
func (r *Runner) Advance(now clock.Reading) {
	r.checkCancelled(now)
	previous := r.progress
	r.progress = r.pool.progress()
	if !r.progress.full || r.progress.taken != previous.taken {
		r.lastProgress = now.Mono
	}
	if stalled, _ := r.Load(now); stalled {
		for _, c := range r.pool.takeWaiting() {
			r.Stop(c, context.Canceled, now)
		}
	}
}

// Load reports whether long runs occupy all workers, and whether runs wait although workers are free.
func (r *Runner) Load(now clock.Reading) (stalled, cpuBound bool) {
	return now.Mono-r.lastProgress > stallThreshold, r.progress.cpuBound
}

// Idle reports whether the last results of all calls have been taken.
func (r *Runner) Idle() bool { return r.busy == 0 }

// OnlyStuck is like Idle, but ignores the handlers that the runner has abandoned.
func (r *Runner) OnlyStuck() bool { return r.busy <= r.Stuck().Handlers }

// Wait returns how long the event loop may sleep before it calls Advance again.
func (r *Runner) Wait() time.Duration {
	if r.working > r.config.Workers.Total { // runs may be waiting for a worker
		return stallThreshold
	}
	return math.MaxInt64
}
