package duty

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A Duty is work that a pod repeats in the background, such as trimming the audit log. It uses no
// worker, and its rounds never overlap.
type Duty struct {
	// On selects the pods that do the work. It is evaluated before each round.
	On Rule

	// Interval is the delay before the first round, and between the end of a round and the next one.
	Interval time.Duration

	// AtStart makes the first round begin at once.
	AtStart bool

	// Wake is optional. A signal begins the next round after WakeDelay, whatever is left of the
	// interval. The delay lets one round cover a burst of signals.
	Wake      <-chan struct{}
	WakeDelay time.Duration

	// Run performs one round, and must return when ctx ends. It returns the delay before the next
	// round, or AfterInterval.
	Run func(ctx context.Context) (next time.Duration)
}

// AfterInterval is the result of a round after which the usual interval applies.
const AfterInterval time.Duration = 0

// A Runner runs the duties of one pod, each on its own goroutine.
type Runner struct {
	status func() Status
	ctx    context.Context //nolint:containedctx // the lifetime of the duties
	cancel context.CancelFunc

	mu      sync.Mutex // orders Start and Stop
	running sync.WaitGroup
}

// NewRunner returns a runner whose duties end with ctx. status returns the pod's current status.
func NewRunner(ctx context.Context, status func() Status) *Runner {
	ctx, cancel := context.WithCancel(ctx)
	return &Runner{status: status, ctx: ctx, cancel: cancel}
}

// Start adds duties. It does nothing after the runner has stopped.
func (r *Runner) Start(duties ...Duty) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return
	}
	for _, d := range duties {
		r.running.Go(func() { r.repeat(d) })
	}
}

// Stop cancels the duties and waits for the rounds in progress.
func (r *Runner) Stop() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.running.Wait()
}

func (r *Runner) repeat(d Duty) {
	timer := time.NewTimer(d.Interval)
	defer timer.Stop()
	if d.AtStart {
		timer.Reset(0)
	}
	for {
		select {
		case <-r.ctx.Done():
		case <-timer.C:
		case <-d.Wake:
			ctxtime.Sleep(r.ctx, d.WakeDelay)
		}
		if r.ctx.Err() != nil {
			return
		}
		next := AfterInterval
		if d.On(r.status()) {
			next = d.Run(r.ctx)
		}
		timer.Reset(cmp.Or(next, d.Interval))
	}
}
