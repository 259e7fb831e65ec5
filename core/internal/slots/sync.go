package slots

import (
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/jobtype"
)

const (
	maxBatches = 2 // in flight, for the groups whose writes succeed
	maxWrites  = 256

	commonBatch = -1
	rateBatch   = -2

	maxRateSleep = time.Minute // longest wait for a rate window without a read

	// startPoll is how often a pod checks whether the handlers that count towards a rate have started.
	startPoll = 10 * time.Millisecond

	// The records get the names of the slots' new holders once in each interval, in shared writes.
	renameInterval = 500 * time.Millisecond

	spareCheckInterval = 100 * time.Millisecond
)

// Sync reviews the slots and permits, and returns the batches that the pod must send now. The pod passes
// each to Handle afterwards.
func (t *Table) Sync(conditions Conditions) (batches []*Batch) {
	t.conditions = conditions
	t.sleeping.Ring(t.now.Mono, t.wake)
	mayWrite := conditions.MayWrite && t.batches[commonBatch] < maxBatches
	for _, g := range t.active {
		t.reviewSlots(g)
		if mayWrite && !g.busy {
			batches = t.syncGroup(g, batches)
		}
	}
	t.active = slices.DeleteFunc(t.active, func(g *group) bool { return !g.active })

	for _, r := range t.rates {
		if w := t.syncRate(r); w != nil {
			batches = append(batches, &Batch{Writes: []*Write{w}, id: rateBatch})
		}
	}
	for _, b := range batches {
		t.batches[b.id]++
		for _, w := range b.Writes {
			w.record.busy = true
		}
	}
	return batches
}

// syncGroup adds the write that a group needs to a batch. After a failure, that is a batch for the group's
// stripe, so that an unavailable shard does not block the other groups.
func (t *Table) syncGroup(g *group, batches []*Batch) []*Batch {
	id := commonBatch
	if g.failed {
		id = keyspace.StripeOf(keyspace.GroupPrefix+g.name, t.config.Stripes)
	}
	i := slices.IndexFunc(batches, func(b *Batch) bool { return b.id == id })
	if g.failed && t.batches[id] > 0 || i >= 0 && len(batches[i].Writes) == maxWrites {
		return batches
	}

	w := t.groupWrite(g)
	if need := g.syncNeed(&w, t.now.Mono); need != syncNow {
		t.rest(g, &w, need)
		return batches
	}
	for _, r := range g.requests {
		r.sent = true
	}
	w.asked = slices.Clone(g.requests)
	g.stale = false
	if i < 0 {
		return append(batches, &Batch{Writes: []*Write{new(w)}, id: id})
	}
	batches[i].Writes = append(batches[i].Writes, new(w))
	return batches
}

// groupWrite returns a write with the pod's slots and requests in a group.
func (t *Table) groupWrite(g *group) Write {
	w := t.newWrite(&g.record)
	w.group = g
	for _, slot := range g.slots {
		job, limit := slot.Job, slot.limits.Limit
		if slot.stage == spare {
			job = ""
		} else if slot.run != nil { // a higher limit must not have to wait for the end of the run
			limit = t.limitsOf(slot).Limit
		}
		w.member.Jobs = append(w.member.Jobs, job)
		w.member.Limit = semaphore.LowerLimit(limit, w.member.Limit)
		if slot.counted && !hasStarted(slot.run) {
			w.member.Pending++
		}
	}
	slices.Sort(w.member.Jobs)

	budgeted := 0
	for _, r := range g.requests {
		if r.Budgeted {
			budgeted++
		}
		if !r.Budgeted || budgeted <= r.Budget(t.conditions.Supply) {
			w.requests = append(w.requests, semaphore.Request{Job: r.Job, Recurs: r.Recurs, Limits: r.limits, Due: r.Due, Since: r.Since})
		}
	}
	return w
}

func hasStarted(run Run) bool {
	if run == nil {
		return false
	}
	at, _ := run.Start()
	return at != 0
}

// rest sets the alarm of a group that needs no write now, or forgets the group. It stays active while
// only the pod knows when it will change.
func (t *Table) rest(g *group, w *Write, need syncNeed) {
	now := t.now.Mono
	g.active = len(w.requests) < len(g.requests)
	alarm := time.Duration(math.MaxInt64)
	if g.pollAt > now && (len(g.requests) > 0 || g.uncertain) {
		alarm = g.pollAt
	}
	if w.member.Pending > 0 {
		alarm = now + startPoll
	}
	for _, slot := range g.slots {
		g.active = g.active || slot.stage == reserved || slot.stage == ended
		if slot.stage == spare {
			need = syncSoon
		} else if slot.stage == reserved && t.expiryOf(slot) > now {
			alarm = min(alarm, t.expiryOf(slot))
		}
	}
	if need == syncSoon {
		alarm = min(alarm, (now + spareCheckInterval).Truncate(spareCheckInterval))
	}

	if alarm < math.MaxInt64 {
		t.sleeping.Set(g, alarm)
	}
	if len(g.slots)+len(g.requests) == 0 && !g.uncertain {
		delete(t.groups, g.name)
		t.sleeping.Cancel(g)
	}
}

// A syncNeed says when the pod should write its entry and its requests to a group's record.
type syncNeed uint8

const (
	syncOnEvent syncNeed = iota // after a change, or with the next poll
	syncSoon                    // the write is deferred to save store calls
	syncNow
)

func (g *group) syncNeed(w *Write, now time.Duration) syncNeed {
	if g.uncertain {
		if g.failed && now < g.pollAt {
			return syncOnEvent
		}
		return syncNow
	}

	member := &w.member
	stored := g.state.Member(member.Pod)
	renamed := !slices.Equal(member.Jobs, stored.Jobs)
	slotsChanged := len(member.Jobs) != len(stored.Jobs) || member.Pending != stored.Pending || member.Limit != stored.Limit
	sessionChanged := len(member.Jobs)+len(stored.Waits) > 0 && member.Session != stored.Session
	switch {
	case slotsChanged, sessionChanged, renamed && g.syncedAt < now.Truncate(renameInterval):
		return syncNow
	case g.defersRequests(member, now):
		return syncSoon
	case g.requestsNeedSync(w, &stored, now):
		return syncNow
	case renamed:
		return syncSoon
	}
	return syncOnEvent
}

// defersRequests reports whether requests should wait for a slot of this pod, instead of being written.
// The group was full a moment ago, and its slots change hands faster than the pods can write the record.
func (g *group) defersRequests(member *semaphore.Member, now time.Duration) bool {
	tick := now.Truncate(spareCheckInterval)
	return g.syncedAt >= tick && now-g.passedAt < shortRun && len(member.Jobs) > 0 && g.state.SlotsInUse() >= member.Limit
}

// requestsNeedSync reports whether a request of any pod may be new, withdrawn or grantable.
func (g *group) requestsNeedSync(w *Write, stored *semaphore.Member, now time.Duration) bool {
	if len(w.requests) == 0 { // another pod may be waiting for one of the slots
		return len(stored.Waits) > 0 || g.stale && len(w.member.Jobs) > 0
	}
	return g.stale || now >= g.pollAt || slices.ContainsFunc(g.requests, func(r *Request) bool { return !r.sent })
}

// handleGroupWrite answers the requests of a write.
func (t *Table) handleGroupWrite(w *Write) {
	g := w.group
	if g.failed {
		w.granted = nil
		g.pollAt = t.now.Mono + retryAfter
	} else {
		g.moving = w.moving
		g.full = len(w.granted) < len(w.requests)
		g.syncedAt = w.sentAt
		g.pollAt = w.nextPoll(t.now)
		g.stale = g.stale || len(w.granted) > 0 && len(w.requests) < len(w.asked)
	}

	for _, r := range w.asked {
		if slices.Contains(w.granted, r.Job) {
			i := slices.IndexFunc(w.requests, func(sent semaphore.Request) bool { return sent.Job == r.Job })
			t.addSlot(r, w.requests[i].Limits, w.effectiveLimits(i, t.now.Store).Rate)
		} else if r.stage == pending && r.sent && !r.refused {
			r.refused = true
			r.since = t.now.Mono
			t.answers = append(t.answers, Answer{r, Refused})
		}
	}
}

// effectiveLimits returns the limits that the record has applied to a request of the write.
func (w *Write) effectiveLimits(i int, now clock.Micros) semaphore.Limits {
	return w.stored.Apply(w.requests[i].Limits, w.requests[i].Due, now)
}

// addSlot adds a slot that was requested with the given limits, and granted under the given rate. The
// request may have ended or changed during the write.
func (t *Table) addSlot(r *Request, limits semaphore.Limits, rate jobtype.Rate) {
	g := r.group
	if r.stage == pending && r.limits == limits {
		r.counted = !rate.IsZero()
		t.reserve(r)
		g.slots = append(g.slots, r)
		return
	}
	g.slots = append(g.slots, &Request{
		Waiter: r.Waiter, Passes: r.Passes, stage: ended, limits: limits, counted: !rate.IsZero(), session: t.session, since: t.now.Mono,
	})
}

// nextPoll returns when the refused requests of a write should be repeated, if no change is announced.
func (w *Write) nextPoll(now clock.Reading) time.Duration {
	// Groups that poll at the same instant share a read.
	poll := (now.Mono + semaphore.Poll).Truncate(semaphore.Poll / 4)
	if len(w.granted) == len(w.requests) {
		return poll
	}
	limits := w.effectiveLimits(len(w.granted), now.Store) // requests are granted in order
	if limits.Hold {                                       // the end of the hold renews the requests
		return now.Mono + maxRateSleep
	}
	at := w.stored.LogOf(&limits).RetryAt(limits.Rate, now.Store)
	if at == 0 {
		return poll
	}
	return now.Mono + min(max((at-now.Store).Duration(), startPoll), maxRateSleep)
}
