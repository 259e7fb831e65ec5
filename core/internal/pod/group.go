package pod

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

const ()

// requestGroupSlot limits a state transition to the concurrency group slots that the pod holds
// (R23). It sets e.Free to allow one claim if a slot is reserved for the job, and none if the group
// is full. It returns false if the transition should wait for the response to the slot request. The
// job's pending events never wait, because another pod repeats a run whose outcome or claim renewal
// is not stored in time.
func (g *Pod) requestGroupSlot(j *heldJob, e *step.Env) bool {
	e.Free = min(e.Free, 1)
	if j.rec.Queue == keyspace.WaitingQueue { // become the job's holder first, so that only one pod requests its slot
		e.Free, e.GroupWait = 0, step.GroupWait
		return true
	}
	_, ef := step.Apply(j.spec, j.st, j.events, *e)
	if len(ef.Start) == 0 {
		g.groups.withdraw(j)
		return true
	}
	hg := g.groups.byName[j.spec.Group]
	if hg == nil {
		hg = &heldGroup{requests: map[*heldJob]*pendingSlotRequest{}}
		g.groups.byName[j.spec.Group] = hg
	}
	want := semaphore.Request{Job: j.spec.ID, Limit: j.spec.ConcurrencyLimit(), Since: ef.Start[0].DueAt(j.spec), Rate: j.spec.GroupRate}
	if slot := hg.reservedSlot(j); slot != nil && slot.request.SameLimits(&want) {
		return true
	}
	e.Free = 0
	if j.lost { // another pod holds the job and requests the slot
		return true
	}
	e.GroupWait = step.GroupWait
	if e.Park = g.groups.shouldPark(j, hg); e.Park {
		if _, ef := step.Apply(j.spec, j.st, j.events, *e); ef.Queue == keyspace.WaitingQueue {
			g.groups.withdraw(j)
			return true
		}
	}
	if req := hg.requests[j]; req != nil && req.SameLimits(&want) {
		return req.refused || len(j.events) > 0
	}
	g.groups.withdraw(j) // any earlier slot or request used different limits
	hg.requests[j], hg.stale = &pendingSlotRequest{Request: want}, true
	return len(j.events) > 0
}

// keepsWaiting reports whether a job that waits for a slot needs no write, because its record
// already names this pod as the holder until a later time.
func (g *Pod) keepsWaiting(j *heldJob, e *step.Env, ef *step.Effects) bool {
	return e.GroupWait != 0 && !ef.Changed && ef.Queue == "" && len(j.events)+len(j.runs) == 0 && j.st.Holder == g.session.id &&
		j.due > e.Now+step.GroupWait/2 && j.due <= ef.Due
}

// syncGroups releases the group slots that the pod has finished with and sends pending slot
// requests.
func (g *Pod) syncGroups(now clock.Reading) {
	if len(g.groups.byName)+len(g.groups.lines) == 0 || g.session.id == "" || !g.server.known || g.server.blocked {
		return
	}
	g.refillFromLines(now)
	for name, hg := range g.groups.byName {
		hg.releaseSlots(func(slot *groupSlot) bool { return !g.slotInUse(slot, now) })
		for j := range hg.requests {
			if g.jobs.byKey[j.rec.Key] != j || j.lost || j.spec.Group != name {
				delete(hg.requests, j)
			}
		}
		if hg.busy {
			continue
		}
		me, requests := g.desiredGroupEntry(hg, now)
		pollDue := now.Mono >= hg.next
		switch {
		case !slices.Equal(me.Jobs, hg.stored.Jobs), me.Pending != hg.stored.Pending, len(me.Jobs) > 0 && me.Session != hg.stored.Session, len(requests) == 0 && len(hg.stored.Waits) > 0:
		case hg.uncertain && pollDue, len(requests) > 0 && (hg.stale || pollDue):
		case len(me.Jobs)+len(hg.requests) == 0 && !hg.uncertain:
			delete(g.groups.byName, name)
			continue
		default:
			continue
		}
		if hg.uncertain && !pollDue {
			continue
		}
		g.syncGroup(name, hg, me, requests)
	}
}

// startPoll is how often a pod checks whether the handlers that hold rate-limited slots have started.
const startPoll = 10 * time.Millisecond

// nextSync returns how long the event loop may sleep before syncGroups has work that no message
// announces.
func (h *heldGroups) nextSync(now time.Duration) time.Duration {
	wait := maxLoopSleep
	until := func(t time.Duration) {
		if t > now {
			wait = min(wait, t-now)
		}
	}
	for _, hg := range h.byName {
		if until(hg.next); hg.stored.Pending > 0 {
			until(now + startPoll)
		}
	}
	for _, hl := range h.lines {
		until(hl.next)
	}
	return wait
}

// slotInUse reports whether a run is using the slot or is about to use it.
func (g *Pod) slotInUse(slot *groupSlot, now clock.Reading) bool {
	if slot.claim == "" {
		return slot.job.change != nil || slot.job.inFlight || !slot.job.lost && now.Mono-slot.since < time.Second
	}
	h := g.runs.byClaim[slot.claim]
	return h != nil && !h.finished()
}

// desiredGroupEntry returns the slots that the pod holds in a group and its slot requests, oldest
// first. The requests are limited to the pod's claim budget.
func (g *Pod) desiredGroupEntry(hg *heldGroup, now clock.Reading) (semaphore.Member, []semaphore.Request) {
	me := semaphore.Member{Pod: g.groups.pod, Session: g.session.id, Unused: hg.unused}
	for _, slot := range hg.slots {
		me.Jobs, me.Limit = append(me.Jobs, slot.request.Job), semaphore.LowerLimit(slot.request.Limit, me.Limit)
		if !slot.request.Rate.IsZero() && (slot.claim == "" || !g.runs.byClaim[slot.claim].begun()) {
			me.Pending++
		}
	}
	slices.Sort(me.Jobs)
	var requests []semaphore.Request
	for _, req := range hg.requests {
		requests = append(requests, req.Request)
	}
	slices.SortFunc(requests, func(a, b semaphore.Request) int {
		return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Job, b.Job))
	})
	return me, requests[:min(len(requests), max(0, g.claimBudget(now)))]
}

// syncGroup writes the pod's slots and requests to a group's record in the background.
func (g *Pod) syncGroup(name string, hg *heldGroup, me semaphore.Member, requests []semaphore.Request) {
	hg.busy, hg.stale = true, false
	skipUnchanged := !hg.uncertain
	g.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL/2)
		defer cancel()
		stored, granted, err := g.writeGroup(ctx, name, me, requests, skipUnchanged)
		g.inbox.call(func(now clock.Reading) { g.handleGroupSync(hg, &stored, requests, granted, err, now) })
	})
}

// writeGroup updates the pod's entry in a group's record. It returns the
// stored state and the jobs that were granted a slot. If skipUnchanged is true, it omits a write
// that would change nothing.
func (g *Pod) writeGroup(ctx context.Context, name string, me semaphore.Member, requests []semaphore.Request, skipUnchanged bool) (semaphore.State, []string, error) { //nolint:revive // the flag is state that the caller tracks
	alive := func(session string) step.Liveness { return g.fleet.sessions.LivenessIn(g.shared.view.Load(), session) }
	var next semaphore.State
	var granted []string
	change := func(_ int, rec *storetype.Record, mv *meta.Move) (*storetype.Op, error) {
		old, err := semaphore.Decode(rec)
		if err != nil {
			return nil, err
		}
		old.EndMove(mv)
		grantable := requests
		if old.Closed != 0 || old.Awaited(mv) { // the other store of a migration grants the slots
			grantable = nil
		}
		next, granted = old.Grant(me, grantable, g.clock.StoreTime(), alive)

		requestsHandover := old.Awaited(mv) && mv.Incoming() && len(requests) > 0 && rec.Due.IsZero()
		unchanged := len(granted) == 0 && next.Starts.Window <= old.Starts.Window && reflect.DeepEqual(old.Pods, next.Pods)
		if skipUnchanged && unchanged && !requestsHandover {
			return storeio.NoWrite()
		}
		op := storeio.Rewrite(rec, format.MarshalPlain(&next))
		op.Announce = next.SlotsInUse() < old.SlotsInUse()
		if requestsHandover {
			op.New.Queue = keyspace.IncomingQueue
			op.New.Due = g.clock.StoreTime().Time()
		}
		return op, nil
	}
	err := g.client.Update(ctx, storeio.Update{Keys: []string{keyspace.GroupPrefix + name}, Guard: storeio.SharedByFleets, Server: g.shared.serverName, Change: change})
	return next, granted, err
}

// handleGroupSync processes the result of writeGroup and requeues the jobs whose requests were
// granted or refused.
func (g *Pod) handleGroupSync(hg *heldGroup, stored *semaphore.State, requests []semaphore.Request, granted []string, err error, now clock.Reading) {
	hg.busy, hg.next = false, now.Mono+semaphore.Poll
	if hg.uncertain = err != nil; hg.uncertain {
		hg.next = now.Mono + semaphore.Poll/4
		return
	}
	hg.stored = stored.Member(g.groups.pod)
	if len(granted) < len(requests) { // requests are granted in order
		if at := stored.Starts.RetryAt(requests[len(granted)].Rate, now.Store); at != 0 {
			hg.next = min(hg.next, now.Mono+max((at-now.Store).Duration(), startPoll))
		}
	}
	for j, req := range hg.requests {
		switch {
		case slices.Contains(granted, req.Job):
			delete(hg.requests, j)
			hg.slots = append(hg.slots, &groupSlot{job: j, request: req.Request, since: now.Mono})
			g.requeue(j, now)
		case !req.refused && slices.Contains(requests, req.Request):
			req.refused = true
			if !j.inFlight && j.change == nil {
				g.jobs.timed.push(j, now.Store)
			}
		}
	}
}

// heldGroups tracks the pod's slots and slot requests in all concurrency groups.
type heldGroups struct {
	pod    string // identifies this pod in group records, across sessions
	byName map[string]*heldGroup
	lines  map[step.Line]*heldLine
}

type heldGroup struct {
	slots     []*groupSlot
	requests  map[*heldJob]*pendingSlotRequest
	stored    semaphore.Member // this pod's entry in the group's record
	unused    int              // see semaphore.Member.Unused
	busy      bool             // a syncGroup call is in progress
	stale     bool             // the record has changed, or the pod has a new request
	uncertain bool             // stored may be wrong, after a lost response or a failover
	next      time.Duration    // monotonic time of the next poll
}

// A groupSlot is a concurrency group slot that this pod holds for one run.
type groupSlot struct {
	job     *heldJob
	request semaphore.Request // the request that was granted
	claim   string            // the run's claim id; empty until the run is claimed
	since   time.Duration     // monotonic time at which the slot was granted or bound to a run
}

// A pendingSlotRequest is a slot request that has not been granted yet.
type pendingSlotRequest struct {
	semaphore.Request
	refused bool
}

// releaseSlots releases the selected slots.
func (g *heldGroup) releaseSlots(selected func(*groupSlot) bool) {
	g.slots = slices.DeleteFunc(g.slots, func(slot *groupSlot) bool {
		release := selected(slot)
		if release && slot.claim == "" && !slot.request.Rate.IsZero() {
			g.unused++
		}
		return release
	})
}

// reservedSlot returns the slot reserved for the job's next run, or nil if there is none.
func (g *heldGroup) reservedSlot(j *heldJob) *groupSlot {
	for _, slot := range g.slots {
		if slot.job == j && slot.claim == "" {
			return slot
		}
	}
	return nil
}

// hasReservedSlot reports whether a slot is reserved for the job's next run.
func (h *heldGroups) hasReservedSlot(j *heldJob) bool {
	hg := h.byName[j.spec.Group]
	return hg != nil && hg.reservedSlot(j) != nil
}

// bindSlot binds the job's reserved slot to a claimed run.
func (h *heldGroups) bindSlot(j *heldJob, claim string, now time.Duration) {
	j.line = nil
	if hg := h.byName[j.spec.Group]; hg != nil {
		if slot := hg.reservedSlot(j); slot != nil {
			slot.claim, slot.since = claim, now
		}
	}
}

// withdraw cancels the job's slot request and releases its reserved slot.
func (h *heldGroups) withdraw(j *heldJob) {
	if hg := h.byName[j.spec.Group]; hg != nil {
		delete(hg.requests, j)
		if slot := hg.reservedSlot(j); slot != nil {
			hg.releaseSlots(func(o *groupSlot) bool { return o == slot })
		}
	}
}

// markStale records that a group's record has changed. It ignores the keys of other records.
func (h *heldGroups) markStale(key string) {
	if name, ok := strings.CutPrefix(key, keyspace.GroupPrefix); ok && h.byName[name] != nil {
		h.byName[name].stale = true
	}
}

// markUncertain forces a sync of every group after a failover or rollback.
func (h *heldGroups) markUncertain() {
	for _, hg := range h.byName {
		hg.uncertain = true
	}
}
