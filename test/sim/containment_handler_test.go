//go:build belfrysim

package sim

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A workCall records one call of a handler.
type workCall struct {
	tenant     *tenant
	run        string
	pod        string
	start, end time.Duration
	result     callResult
}

type callResult string

const (
	callRunning     callResult = "running"
	callSucceeded   callResult = "succeeded"
	callRepeated    callResult = "succeeded again"
	callFailed      callResult = "failed"
	callInterrupted callResult = "interrupted"
)

// work is the handler. It ignores the run's context, but ends with its process.
func (r *workloadRun) work(process context.Context, run *core.Run) error {
	if process.Err() != nil {
		return errWork
	}
	call := r.enter(run)
	duration, result := r.behaviour(call.tenant, run)
	if !r.waitUntil(process, r.now()+duration) {
		result = callInterrupted
	} else if call.tenant.fault == faultPoison && result == callSucceeded {
		r.crash(run.Pod)
		result = callInterrupted
	}
	r.leave(call, result)
	if result != callSucceeded {
		return errWork
	}
	return nil
}

// behaviour returns the duration and the result of an attempt whose pod does not crash.
func (r *workloadRun) behaviour(t *tenant, run *core.Run) (time.Duration, callResult) {
	switch {
	case run.Pod == brokenPod && (r.failingHandler == "" || r.failingHandler == t.handler):
		return r.failAfter, callFailed
	case t.handler == r.outage && r.now() < outageLength:
		return time.Millisecond, callFailed
	case t.fault == faultFails:
		return t.longest, callFailed
	}
	if id, err := strconv.Atoi(run.Labels["id"]); err == nil {
		return r.planned[id].duration, callSucceeded
	}
	return t.longest, callSucceeded
}

// enter records the start of an attempt, and checks its tenant's limit and order.
func (r *workloadRun) enter(run *core.Run) *workCall {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.byName[run.Labels["tenant"]]
	call := &workCall{tenant: t, run: run.Job, pod: run.Pod, start: r.now(), result: callRunning}
	if t.every > 0 {
		call.run = run.String()
	}
	r.calls = append(r.calls, call)

	r.active[t]++
	limit := t.limit
	if t.fault == faultHangs { // each such tenant has one task, which may have two stuck handlers
		limit = 2
	}
	if limit > 0 && r.active[t] > limit {
		r.t.Errorf("at %v, %v has %d handlers at once, want at most %d", call.start, t, r.active[t], limit)
	}
	if number, err := strconv.Atoi(run.Labels["number"]); err == nil && t.ordered && number > r.successes[t] {
		r.t.Errorf("at %v, task %d of %v started before task %d had succeeded", call.start, number, t, r.successes[t])
	}
	return call
}

// leave records the result of an attempt, and checks that only a crash repeats a success.
func (r *workloadRun) leave(call *workCall, result callResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active[call.tenant]--
	if r.ended > 0 {
		return
	}
	call.end = r.now()
	call.result = result
	if result != callSucceeded {
		return
	}
	if r.succeeded[call.run] {
		call.result = callRepeated
		if len(r.killed) == 0 {
			r.t.Errorf("%s succeeded twice without a crash", call.run)
		}
		return
	}
	r.succeeded[call.run] = true
	r.successes[call.tenant]++
	if call.tenant.every == 0 && call.tenant.fault == "" {
		r.unfinished--
	}
}

// observeLoss counts the culprits that the engine gives up, and fails the test if the engine gives up
// a healthy task.
func (r *workloadRun) observeLoss(e core.Event) {
	if e.Kind != core.EventEnded || (e.Outcome.Kind != core.Failed && e.Outcome.Kind != core.Lost) {
		return
	}
	_, suffix, _ := strings.Cut(e.Trigger.Job, "~")
	id, err := strconv.Atoi(suffix)
	if err != nil { // not a task
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended > 0 {
		return
	}
	t := r.planned[id].tenant
	if t.fault == faultPoison {
		r.culprits--
	}
	if t.fault == "" && !r.succeeded[e.Trigger.Job] {
		r.t.Errorf("healthy task %s of %v was lost: %v\n%s", e.Trigger.Job, t, e.Outcome, r.history(t))
	}
}
