package pod

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/outbox"
	"github.com/belfry-io/belfry/core/internal/step"
)

// everyPod tracks the runs of every-pod jobs that other pods assign to this one (R26).
type everyPod struct {
	session *ownSession
	loop    *eventloop.Loop
	request func(context.Context, outbox.Request) (outbox.Reply, error)

	// accepted holds when the pod has accepted each claim. Without it, a stale read could start a finished run again.
	accepted map[string]time.Duration
	rollouts sync.Map // ids of the jobs that watchRollouts polls
}

const (
	acceptedRetention = 2 * time.Minute // much longer than a read can be stale
	maxAccepted       = 1000            // size at which expired entries are removed
)

func (e *everyPod) accept(claim string, now time.Duration) {
	if len(e.accepted) >= maxAccepted {
		maps.DeleteFunc(e.accepted, func(_ string, since time.Duration) bool { return now-since > acceptedRetention })
	}
	e.accepted[claim] = now
}

// isAssigned reports whether a run is assigned to this pod and not yet accepted.
func (e *everyPod) isAssigned(run *step.Run) bool {
	if !run.WaitsFor(e.session.id) {
		return false
	}
	_, known := e.accepted[run.Claim]
	return !known
}

func (e *everyPod) hasAssignedRun(job *finder.Job) bool {
	return slices.ContainsFunc(job.State.Runs, func(r step.Run) bool { return e.isAssigned(&r) })
}

// startAssignedRuns starts the runs that other pods assigned to this one.
func (pod *Pod) startAssignedRuns(job *heldJob, now clock.Reading) {
	if job.Spec.Rev != job.State.SpecRev { // the cached definition may hold an outdated payload
		if pod.everyPod.hasAssignedRun(job.Job) {
			pod.finder.Fetch([]string{job.Rec.Key}, nil)
		}
		return
	}
	for i := range job.State.Runs {
		switch run := &job.State.Runs[i]; {
		case !pod.everyPod.isAssigned(run): // not this pod's run, or already accepted
		case run.Retired != nil || run.Cancel != "":
			pod.everyPod.accept(run.Claim, now.Mono)
			job.events = append(job.events, returnedEvent(run.Claim))
		case pod.filter.HasHandler(job.Spec.HandlerName()):
			pod.everyPod.accept(run.Claim, now.Mono)
			pod.start(job, *run, pod.session.id, now)
		}
	}
}

// watchRollouts polls a job until its rollouts are complete. An older pod does not know rollouts,
// so when it ends the last live run it leaves the record without the due time that they need.
func (e *everyPod) watchRollouts(id string) {
	if _, watched := e.rollouts.LoadOrStore(id, true); watched {
		return
	}
	ttl := e.session.ttl.Duration()
	e.loop.Go(func(ctx context.Context) {
		defer e.rollouts.Delete(id)
		for done := false; !done && ctx.Err() == nil; {
			clock.Sleep(ctx, ttl/2)
			call, cancel := context.WithTimeout(ctx, ttl)
			reply, err := e.request(call, outbox.Request{Verb: "wake", Job: id, Event: step.Event{Type: step.EventWake}})
			done = err == nil && len(reply.Before.Rollouts) == 0
			cancel()
		}
	})
}
