package pod

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/liveoutput"
	"github.com/belfry-io/belfry/core/internal/runner"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A heldRun is a run that this pod has claimed.
type heldRun struct {
	runner.Call

	job          *heldJob
	turn         *dispatch.Task // nil unless the run was claimed from a lane
	slot         *slots.Request // nil unless its job has a group
	claimed      time.Duration  // monotonic time at which the claim was committed
	owner        string         // session named in the record; a renewal updates it to the pod's current session
	renewedUntil clock.Micros   // when the claim expires
	unaccepted   bool           // another pod assigned the run, and the acceptance is not stored yet
	lost         bool           // recorded as lost; the claim is not renewed, but the outcome can still count
}

// survivesDisconnect reports whether the run continues while its pod cannot reach the store.
func (held *heldRun) survivesDisconnect() bool {
	return held.Spec.Disconnect == jobtype.DisconnectContinue
}

func (held *heldRun) hasStarted() bool {
	at, _ := held.Start()
	return at != 0
}

// outlivesClaim reports whether the handler is running and may continue without its claim.
func (held *heldRun) outlivesClaim() bool {
	return !held.Finished() && held.hasStarted() && held.survivesDisconnect()
}

// heldRuns holds the pod's runs by their claim ids.
type heldRuns map[string]*heldRun

func (r heldRuns) holds(claim string) bool { return r[step.OriginalClaimID(claim)] != nil }

// turns yields the turns of the runs that were claimed from lanes.
func (r heldRuns) turns(yield func(*dispatch.Task) bool) {
	for _, held := range r {
		if held.turn != nil && !yield(held.turn) {
			return
		}
	}
}

// start registers a run that this pod has claimed, and passes it to the runner.
func (pod *Pod) start(job *heldJob, run step.Run, session string, now clock.Reading) {
	if pod.runs[run.Claim] != nil {
		return
	}
	if session == "" || session != pod.session.id {
		// The session was lost while the claim was in flight. The handler has not started, so
		// return the run for any pod to claim.
		job.events = append(job.events, returnedEvent(run.Claim))
		return
	}

	held := &heldRun{
		Spec: job.Spec, Run: run, Session: session, FromLane: job.turn != nil,
		job:          job,
		owner:        session,
		claimed:      now.Mono,
		renewedUntil: run.Due,
		unaccepted:   step.IsUnaccepted(run.Claim),
	}
	held.Owner = held
	job.runs = append(job.runs, held)
	pod.runs[run.Claim] = held
	pod.runner.Add(&held.Call, &job.State, now)
	pod.plan.Occupy(job.Spec, workerNeededFrom(&run, job.Spec))
	if job.turn != nil {
		held.turn, job.turn = job.turn, nil
		pod.feed.Start(held.turn, job.Spec.ConcurrencyLimit())
	}
	if job.slot.Reserved() {
		held.slot, job.slot = job.slot, nil
		pod.slots.Started(held.slot, held)
	}

	if job.Spec.IsTask() {
		due := run.DueAt(job.Spec)
		if n := len(run.PastAttempts); n > 0 {
			due = run.PastAttempts[n-1].Next
		}
		pod.heartbeat.flows.Add(job.Spec.QueueName(), due, now.Store)
		pod.heartbeat.activity.noteTaskStart(job.Spec, due, now.Store)
	}
	if pod.host.Wants(jobtype.EventClaimed) {
		pod.host.Emit(held.Event(jobtype.EventClaimed, now.Store))
	}
	if run.Suspect() { // the pod may not live to report its end
		event := held.Event(jobtype.EventSuspect, now.Store)
		event.Err = fmt.Errorf("%d pods failed while they ran it", run.Takeovers)
		pod.host.Emit(event)
	}

	if job.Spec.WaitsInLane() && !pod.slots.UsePermit(job.Spec.QueueName(), held) {
		pod.runner.Stop(&held.Call, context.Canceled, now)
		return
	}
	pod.runner.Schedule(&held.Call, now)
}

// handleRunResult frees the worker of a run that has ended, and adds its outcome to the job's pending events.
func (pod *Pod) handleRunResult(result *runner.Result, now clock.Reading) {
	held, _ := result.Call.Owner.(*heldRun)
	started := result.Started != 0
	if result.Last {
		pod.plan.Vacate(held.Spec, workerNeededFrom(&held.Run, held.Spec))
		if held.turn != nil {
			pod.feed.FreeWorker(held.turn)
		}
		if started && result.Type == step.EventFinished {
			pod.plan.ObserveFinish((result.At - result.Started).Duration())
		}
	}
	// A returned run and an ordered task keep their slot until the result is stored, so that the next run cannot pass.
	if result.Last && started && !held.Spec.Ordered {
		pod.slots.Release(held.slot)
	}

	if result.Late {
		return
	}
	if pod.runs[held.Run.Claim] != held { // the run was taken over, or the job's record is gone
		if started {
			pod.host.Emit(held.Event(jobtype.EventRefused, now.Store))
		}
		return
	}
	event, job := result.Event(), held.job
	if started && event.Type == step.EventFinished {
		pod.admission.noteResult(held, &event, now)
		pod.heartbeat.activity.noteResult(held, &event)
	}
	job.events = append(job.events, event)
	if job.inFlight || job.change == nil { // a resend keeps its delay
		pod.requeue(job, now)
	}
}

// dropRun stops and forgets a run that the job's record does not list as this pod's. It ends the turn of a
// task, so that its next attempt can have one.
func (pod *Pod) dropRun(held *heldRun, cause error, now clock.Reading) {
	pod.runner.Stop(&held.Call, cause, now)
	delete(pod.runs, held.Run.Claim)
	pod.slots.Release(held.slot)
	if held.turn != nil {
		pod.feed.Settle(held.turn, new(held.job.Observation(now.Store)))
	}
}

// outputSources implements liveoutput.Config.Sources.
func (pod *Pod) outputSources() (sources []liveoutput.Source, pods int) {
	if status := pod.heartbeat.status.Load(); status != nil && status.running == 0 {
		return nil, 1 // do not wake the event loop of an idle pod
	}
	pod.loop.Call(func(now clock.Reading) {
		pods = pod.fleet.size()
		for _, held := range pod.runs {
			if started, _ := held.Start(); started != 0 && now.Store-started >= liveoutput.Delay {
				sources = append(sources, liveoutput.Source{Job: held.Spec.ID, Token: held.Run.Token, Buffer: &held.Output})
			}
		}
	})
	return sources, pods
}
