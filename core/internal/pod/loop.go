package pod

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/feed"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/storetype"
)

// runLoop runs the pod's event loop until ctx ends.
func (pod *Pod) runLoop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pod.loop.Woken():
		case <-timer.C:
		}

		now := pod.clock.Now()
		pod.handleClockRewind(now)
		pod.plan.Advance(now)
		pod.feed.Advance(now)
		pod.slots.Advance(now)

		pod.receive(now)
		suspended := pod.checkSession(now)
		pod.prepare(suspended, now)

		pod.feed.Serve(pod.plan.WorkersForTasks())
		pod.commitReady(now)
		pod.feed.Serve(pod.plan.WorkersForTasks()) // again, for the workers that no claim has taken
		pod.feed.Flush()

		load := pod.plan.Load()
		pod.syncSlots(pod.slotSupply(&load, now))
		pod.finder.SetLoad(finder.Load{Backlog: load.Backlog, Suspended: suspended, TaskBacklog: pod.feed.Backlogged()}, pod.plan.Waiting)
		pod.publishStatus(&load, now)
		timer.Reset(pod.sleepTime(&load, now))
	}
}

// An inbox holds the frequent messages for the event loop. The others are posted as functions.
type inbox struct {
	batches eventloop.Mailbox[*batch]
	reads   eventloop.Mailbox[*finder.Job]
	hints   eventloop.Mailbox[storetype.Change]
}

// maxHints is the maximum number of queued change notifications. Further ones are dropped, and a scan
// makes up for them.
const maxHints = 10000

// receive processes what the other goroutines have sent.
func (pod *Pod) receive(now clock.Reading) {
	pod.checkOverrides(now)
	pod.loop.RunPosted(now)
	for _, b := range pod.inbox.batches.Take() {
		pod.handleResults(b, now)
	}
	pod.runner.Advance(now)
	for _, result := range pod.runner.Results() {
		pod.handleRunResult(result, now)
	}
	for _, read := range pod.inbox.reads.Take() {
		pod.handleRecord(read, now)
	}
	pod.readChanged(pod.inbox.hints.Take(), now)
	pod.handleSlotAnswers(now)

	pod.store.Check(now)
	pod.refreshStale()
	pod.stopUnrenewedRuns(now)
}

// prepare tells the parts that choose the next runs what limits them.
func (pod *Pod) prepare(suspended bool, now clock.Reading) { //nolint:revive // the flag describes the pod
	scope := feed.Scope{Session: pod.session.id, Store: pod.store.Identity(), Receiving: pod.filter.Move().Incoming()}
	pod.feed.SetScope(scope, !suspended && pod.session.drain.at == 0 && pod.store.Known())

	pod.admission.SetStuck(pod.runner.Stuck())
	if suspectsChanged := pod.admission.advance(pod.runs, now); suspectsChanged {
		pod.feed.Reconsider()
	}
	pod.feed.Readmit()

	conditions := plan.Conditions{ClaimsFrom: pod.store.ClaimsFrom()}
	conditions.Stalled, conditions.CPUBound = pod.runner.Load(now)
	if suspended {
		conditions.ClaimsFrom = clock.Never
	}
	pod.plan.Prepare(conditions)
}

// handleClockRewind shifts all deadlines when the store's time has stepped back. Otherwise each
// deadline would be delayed by the size of the step. The time can step back after a failover to a
// server with a different clock. For a store without a clock, it can step back when the median of
// the pods' clocks changes.
func (pod *Pod) handleClockRewind(now clock.Reading) {
	last := pod.now
	pod.now = now
	back := last.Store + clock.FromDuration(now.Mono-last.Mono) - now.Store
	if max(back, -back) > 100*clock.Millisecond { // the end of an idle period is no longer known
		pod.finder.EndIdle(now)
	}
	if last.Store == 0 || back < -clock.Second {
		pod.env.Since = now.Store
	}
	if last.Store == 0 || back <= clock.Second {
		return
	}

	pod.env.Since -= back
	pod.plan.Rewind(back)
	for _, job := range pod.jobs {
		if job.writeBy != 0 {
			job.writeBy -= back
		}
	}
	for _, held := range pod.runs {
		if held.renewedUntil != 0 {
			held.renewedUntil -= back
		}
	}
	pod.store.Rewind(back)
}

// sleepTime returns the time until the first deadline of any part.
func (pod *Pod) sleepTime(load *plan.Load, now clock.Reading) time.Duration {
	next := min(now.Store+clock.FromDuration(fleet.MaxSleep), pod.overrides.nextEnd)
	if pod.mayCommit() {
		_, wake := pod.plan.Next(&plan.Batch{})
		next = min(next, wake)
	}
	wait := min((next - now.Store).Duration(), pod.slots.Wait(), pod.feed.Wait(), pod.runner.Wait())
	if pod.session.id != "" { // wake in time to cancel handlers if the session lapses
		wait = min(wait, pod.sessions.TrustRemaining(now))
	}
	wait = max(0, wait)

	workWaits := load.JobsWait || pod.feed.NextLoaded() != nil
	needsWorker := load.NoBudget || load.Free <= 0 && workWaits || pod.feed.Waiting()
	pod.runner.Sleep(now.Mono+wait, pod.plan.BatchWindow().Duration(), needsWorker)
	return wait
}
