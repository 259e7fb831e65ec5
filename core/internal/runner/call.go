package runner

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/liveoutput"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Handler performs one attempt of a run, and returns nil if it succeeded. It must not panic.
type Handler func(context.Context, ClaimedRun) *Failure

// A ClaimedRun is the input of a handler. The handler must not modify it.
type ClaimedRun struct {
	Spec        *jobdef.Spec
	Run         *step.Run
	Session     string
	LastAttempt bool
	LastSuccess clock.Micros
	Checkpoint  *step.Checkpoint
	Output      io.Writer
}

// A Failure holds what the pod needs from a handler's error.
type Failure struct {
	Err         error // only passed on, because its methods are user code
	Text        string
	Permanent   bool
	Interrupted bool
	Snooze      bool
	After       time.Duration
}

// A Call is one attempt of a run on this pod. The pod sets the exported fields, and does not change them.
type Call struct {
	Owner    any // the pod's own data
	Spec     *jobdef.Spec
	Run      step.Run
	Session  string // under which the run was claimed
	FromLane bool
	Output   liveoutput.Buffer

	// These fields are precomputed. When thousands of runs start at once, looking them up in each
	// definition would dominate the cost.
	due         clock.Micros
	ready       clock.Micros // see readyAt
	handler     Handler
	priority    int
	brief       bool // expected to finish at once, so it can share a goroutine with other runs
	awaited     bool // the job's next fire time may be waiting for this run to end
	lastAttempt bool
	lastSuccess clock.Micros
	checkpoint  *step.Checkpoint

	mu          sync.Mutex
	ctx         context.Context //nolint:containedctx // the handler's context
	cancel      context.CancelCauseFunc
	started     clock.Micros  // 0 until the handler is called
	cancelledAt time.Duration // 0 unless Stop was called
	done        bool          // the handler has returned, or will never be called
	abandoned   bool          // the outcome was reported without waiting for the handler

	result Result // preallocated, so that a burst of results does not allocate
}

// Running reports whether the handler has been called, and has neither returned nor been stopped.
func (c *Call) Running() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.started != 0 && c.cancelledAt == 0 && !c.done
}

// Finished reports whether the handler has returned, was abandoned or will never be called.
func (c *Call) Finished() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.done || c.abandoned
}

// Start returns when the handler was called. If that is 0, decided reports whether it never will be.
func (c *Call) Start() (at clock.Micros, decided bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.started, c.started != 0 || c.done
}

// Event returns an event about the call.
func (c *Call) Event(kind jobtype.EventKind, at clock.Micros) jobtype.Event {
	return jobtype.Event{
		Kind:    kind,
		Time:    at.Time(),
		Trigger: jobtype.Trigger{Job: c.Spec.ID, Fire: c.Run.Fire.Time()},
		Handler: c.Spec.HandlerName(),
		Attempt: c.Run.Attempt,
		Token:   c.Run.Token,
	}
}

// readyAt returns when the job's policies stopped holding back a claimed run, or 0 if they never
// did. It returns the claim time where the record does not show the end of the wait.
func readyAt(spec *jobdef.Spec, state *step.State, run *step.Run) clock.Micros {
	switch {
	case len(run.PastAttempts) > 0 && spec.Group == "":
		return run.PastAttempts[len(run.PastAttempts)-1].Next
	case spec.Group != "" || spec.EveryPod != "" || run.Attempt > 1:
		return run.At
	case spec.Overlap == jobtype.OverlapAllow:
		return 0
	}

	for i := len(state.Recent) - 1; i >= 0; i-- {
		if previous := &state.Recent[i]; previous.Start != 0 {
			return previous.End
		}
	}
	hasOlderOutcomes := state.Counts.Outcomes() > uint64(len(state.Recent))
	mayHaveWaited := spec.Overlap != jobtype.OverlapSkip || run.Manual()
	if hasOlderOutcomes && mayHaveWaited {
		return run.At // the previous run is too old to be in Recent
	}
	return 0
}
