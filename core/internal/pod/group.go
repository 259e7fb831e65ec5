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
// (R23). It sets env.Free to allow one claim if a slot is reserved for the job, and none if the group
// is full. It returns false if the transition should wait for the response to the slot request. The
// job's pending events never wait, because another pod repeats a run whose outcome or claim renewal
// is not stored in time.
func (pod *Pod) requestGroupSlot(job *heldJob, env *step.Env) bool {
	env.Free = min(env.Free, 1)
	if job.rec.Queue == keyspace.WaitingQueue { // become the job's holder first, so that only one pod requests its slot
		env.Free = 0
		env.GroupWait = step.GroupWait
		return true
	}
	_, effects := step.Apply(job.spec, job.state, job.events, *env)
	if len(effects.Start) == 0 {
		pod.groups.withdraw(job)
		return true
	}
	group := pod.groups.byName[job.spec.Group]
	if group == nil {
		group = &heldGroup{requests: map[*heldJob]*pendingSlotRequest{}}
		pod.groups.byName[job.spec.Group] = group
	}
	want := semaphore.Request{
		Job:   job.spec.ID,
		Limit: job.spec.ConcurrencyLimit(),
		Since: effects.Start[0].DueAt(job.spec),
		Rate:  job.spec.GroupRate,
	}
	if slot := group.reservedSlot(job); slot != nil && slot.request.SameLimits(&want) {
		return true
	}
	env.Free = 0
	if job.lost { // another pod holds the job and requests the slot
		return true
	}
	env.GroupWait = step.GroupWait
	env.Park = pod.groups.shouldPark(job, group)
	if env.Park {
		if _, effects := step.Apply(job.spec, job.state, job.events, *env); effects.Queue == keyspace.WaitingQueue {
			pod.groups.withdraw(job)
			return true
		}
	}
	if req := group.requests[job]; req != nil && req.SameLimits(&want) {
		return req.refused || len(job.events) > 0
	}
	pod.groups.withdraw(job) // any earlier slot or request used different limits
	group.requests[job] = &pendingSlotRequest{Request: want}
	group.stale = true
	return len(job.events) > 0
}

// keepsWaiting reports whether a job that waits for a slot needs no write, because its record
// already names this pod as the holder until a later time.
func (pod *Pod) keepsWaiting(job *heldJob, env *step.Env, effects *step.Effects) bool {
	return env.GroupWait != 0 && !effects.Changed && effects.Queue == "" && len(job.events)+len(job.runs) == 0 && job.state.Holder == pod.session.id &&
		job.due > env.Now+step.GroupWait/2 && job.due <= effects.Due
}

// syncGroups releases the group slots that the pod has finished with and sends pending slot
// requests.
func (pod *Pod) syncGroups(now clock.Reading) {
	if len(pod.groups.byName)+len(pod.groups.lines) == 0 || pod.session.id == "" || !pod.server.known || pod.server.blocked {
		return
	}
	pod.refillFromLines(now)
	for name, group := range pod.groups.byName {
		group.releaseSlots(func(slot *groupSlot) bool { return !pod.slotInUse(slot, now) })
		for job := range group.requests {
			if pod.jobs.byKey[job.rec.Key] != job || job.lost || job.spec.Group != name {
				delete(group.requests, job)
			}
		}
		if group.busy {
			continue
		}
		me, requests := pod.desiredGroupEntry(group, now)
		pollDue := now.Mono >= group.next
		switch {
		case !slices.Equal(me.Jobs, group.stored.Jobs), me.Pending != group.stored.Pending, len(me.Jobs) > 0 && me.Session != group.stored.Session, len(requests) == 0 && len(group.stored.Waits) > 0:
		case group.uncertain && pollDue, len(requests) > 0 && (group.stale || pollDue):
		case len(me.Jobs)+len(group.requests) == 0 && !group.uncertain:
			delete(pod.groups.byName, name)
			continue
		default:
			continue
		}
		if group.uncertain && !pollDue {
			continue
		}
		pod.syncGroup(name, group, me, requests)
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
	for _, group := range h.byName {
		until(group.next)
		if group.stored.Pending > 0 {
			until(now + startPoll)
		}
	}
	for _, line := range h.lines {
		until(line.next)
	}
	return wait
}

// slotInUse reports whether a run is using the slot or is about to use it.
func (pod *Pod) slotInUse(slot *groupSlot, now clock.Reading) bool {
	if slot.claim == "" {
		return slot.job.change != nil || slot.job.inFlight || !slot.job.lost && now.Mono-slot.since < time.Second
	}
	held := pod.runs.byClaim[slot.claim]
	return held != nil && !held.finished()
}

// desiredGroupEntry returns the slots that the pod holds in a group and its slot requests, oldest
// first. The requests are limited to the pod's claim budget.
func (pod *Pod) desiredGroupEntry(group *heldGroup, now clock.Reading) (semaphore.Member, []semaphore.Request) {
	me := semaphore.Member{Pod: pod.groups.pod, Session: pod.session.id, Unused: group.unused}
	for _, slot := range group.slots {
		me.Jobs = append(me.Jobs, slot.request.Job)
		me.Limit = semaphore.LowerLimit(slot.request.Limit, me.Limit)
		if !slot.request.Rate.IsZero() && (slot.claim == "" || !pod.runs.byClaim[slot.claim].begun()) {
			me.Pending++
		}
	}
	slices.Sort(me.Jobs)
	var requests []semaphore.Request
	for _, req := range group.requests {
		requests = append(requests, req.Request)
	}
	slices.SortFunc(requests, func(a, b semaphore.Request) int {
		return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Job, b.Job))
	})
	return me, requests[:min(len(requests), max(0, pod.claimBudget(now)))]
}

// syncGroup writes the pod's slots and requests to a group's record in the background.
func (pod *Pod) syncGroup(name string, group *heldGroup, me semaphore.Member, requests []semaphore.Request) {
	group.busy = true
	group.stale = false
	skipUnchanged := !group.uncertain
	pod.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL/2)
		defer cancel()
		stored, granted, err := pod.writeGroup(ctx, name, me, requests, skipUnchanged)
		pod.inbox.call(func(now clock.Reading) { pod.handleGroupSync(group, &stored, requests, granted, err, now) })
	})
}

// writeGroup updates the pod's entry in a group's record. It returns the
// stored state and the jobs that were granted a slot. If skipUnchanged is true, it omits a write
// that would change nothing.
func (pod *Pod) writeGroup(ctx context.Context, name string, me semaphore.Member, requests []semaphore.Request, skipUnchanged bool) (semaphore.State, []string, error) { //nolint:revive // the flag is state that the caller tracks
	alive := func(session string) step.Liveness {
		return pod.fleet.sessions.LivenessIn(pod.shared.view.Load(), session)
	}
	var next semaphore.State
	var granted []string
	change := func(_ int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error) {
		old, err := semaphore.Decode(rec)
		if err != nil {
			return nil, err
		}
		old.EndMove(move)
		grantable := requests
		if old.Closed != 0 || old.Awaited(move) { // the other store of a migration grants the slots
			grantable = nil
		}
		next, granted = old.Grant(me, grantable, pod.clock.StoreTime(), alive)

		requestsHandover := old.Awaited(move) && move.Incoming() && len(requests) > 0 && rec.Due.IsZero()
		unchanged := len(granted) == 0 && next.Starts.Window <= old.Starts.Window && reflect.DeepEqual(old.Pods, next.Pods)
		if skipUnchanged && unchanged && !requestsHandover {
			return storeio.NoWrite()
		}
		op := storeio.Rewrite(rec, format.MarshalPlain(&next))
		op.Announce = next.SlotsInUse() < old.SlotsInUse()
		if requestsHandover {
			op.New.Queue = keyspace.IncomingQueue
			op.New.Due = pod.clock.StoreTime().Time()
		}
		return op, nil
	}
	err := pod.client.Update(ctx, storeio.Update{
		Keys:   []string{keyspace.GroupPrefix + name},
		Guard:  storeio.SharedByFleets,
		Server: pod.shared.serverName,
		Change: change,
	})
	return next, granted, err
}

// handleGroupSync processes the result of writeGroup and requeues the jobs whose requests were
// granted or refused.
func (pod *Pod) handleGroupSync(group *heldGroup, stored *semaphore.State, requests []semaphore.Request, granted []string, err error, now clock.Reading) {
	group.busy = false
	group.next = now.Mono + semaphore.Poll
	group.uncertain = err != nil
	if group.uncertain {
		group.next = now.Mono + semaphore.Poll/4
		return
	}
	group.stored = stored.Member(pod.groups.pod)
	if len(granted) < len(requests) { // requests are granted in order
		if at := stored.Starts.RetryAt(requests[len(granted)].Rate, now.Store); at != 0 {
			group.next = min(group.next, now.Mono+max((at-now.Store).Duration(), startPoll))
		}
	}
	for job, req := range group.requests {
		switch {
		case slices.Contains(granted, req.Job):
			delete(group.requests, job)
			group.slots = append(group.slots, &groupSlot{job: job, request: req.Request, since: now.Mono})
			pod.requeue(job, now)
		case !req.refused && slices.Contains(requests, req.Request):
			req.refused = true
			if !job.inFlight && job.change == nil {
				pod.jobs.timed.push(job, now.Store)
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
func (g *heldGroup) reservedSlot(job *heldJob) *groupSlot {
	for _, slot := range g.slots {
		if slot.job == job && slot.claim == "" {
			return slot
		}
	}
	return nil
}

// hasReservedSlot reports whether a slot is reserved for the job's next run.
func (h *heldGroups) hasReservedSlot(job *heldJob) bool {
	group := h.byName[job.spec.Group]
	return group != nil && group.reservedSlot(job) != nil
}

// bindSlot binds the job's reserved slot to a claimed run.
func (h *heldGroups) bindSlot(job *heldJob, claim string, now time.Duration) {
	job.line = nil
	if group := h.byName[job.spec.Group]; group != nil {
		if slot := group.reservedSlot(job); slot != nil {
			slot.claim = claim
			slot.since = now
		}
	}
}

// withdraw cancels the job's slot request and releases its reserved slot.
func (h *heldGroups) withdraw(job *heldJob) {
	if group := h.byName[job.spec.Group]; group != nil {
		delete(group.requests, job)
		if slot := group.reservedSlot(job); slot != nil {
			group.releaseSlots(func(o *groupSlot) bool { return o == slot })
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
	for _, group := range h.byName {
		group.uncertain = true
	}
}
