package pod

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// A queueRate keeps a small stock of permits for the lanes of one queue (R55).
type queueRate struct {
	queue    string
	member   string // identifies this pod in the record, across sessions
	override semaphore.Override
	permits  *lane.Permits
	session  string     // under which the store has granted the permits
	starting []*heldRun // the runs with a permit whose handlers may not have begun
	unused   int        // see semaphore.Member.Unused

	stock     int           // the number of spare permits to aim for
	priority  int           // of the lanes that have waited last
	turns     int           // lane.Permits.Turns at the latest review
	idleSince time.Duration // since when a spare permit has found no worker
	restUntil time.Duration // see yieldsPermit

	record    semaphore.State // as of the latest successful write
	refused   bool            // the latest write has got fewer permits than it asked for
	busy      bool            // a write is in flight
	uncertain bool            // record may be wrong, after a lost response or a failover
	reviewAt  time.Duration   // the earliest time for the next change of the stock
	pollAt    time.Duration
}

func newQueueRates(pod *Pod) (rates []*queueRate) {
	for _, queue := range pod.opts.Queues {
		rates = append(rates, &queueRate{queue: queue, member: keyspace.NewID(), permits: pod.lanes.Permits(queue)})
	}
	return rates
}

// setQueueRate puts a rate into effect. The permits of the previous rate are void.
func (pod *Pod) setQueueRate(r *queueRate, override semaphore.Override) {
	if override == r.override {
		return
	}
	r.override = override
	r.permits.Required = !override.Rate.IsZero()
	r.giveBack(r.permits.Held)
	r.stock = 0
	r.turns = r.permits.Turns
	r.refused = false
	r.restUntil = 0
	pod.lanes.ShareStarts(r.queue, false)
}

func (r *queueRate) giveBack(permits int) {
	r.permits.Held -= permits
	r.unused += permits
}

// usePermit reports whether the rate of its queue lets a claimed run start. A turn has reserved a permit,
// but that can become void before the store confirms the claim.
func (pod *Pod) usePermit(held *heldRun) bool {
	for _, r := range pod.queueRates {
		if !r.permits.Required || r.queue != held.class.queue || !held.spec.WaitsInLane() {
			continue
		}
		if r.permits.Held == 0 || r.session != held.session {
			return false
		}
		r.permits.Held--
		r.starting = append(r.starting, held)
	}
	return true
}

// syncQueueRates requests and returns permits, and reports the starts.
func (pod *Pod) syncQueueRates(now clock.Reading) {
	for _, r := range pod.queueRates {
		if r.session != pod.session.id { // other pods count the permits of a lost session as used
			r.giveBack(r.permits.Held)
		}
		inUse := r.permits.Required || r.uncertain || r.record.Member(r.member).Pod != ""
		if inUse && !r.busy && pod.mayWriteGroups() {
			pod.reviewPermits(r, now)
		}
	}
}

func (pod *Pod) reviewPermits(r *queueRate, now clock.Reading) {
	priority, waiting := pod.lanes.TopPriority(r.queue)
	if waiting {
		r.priority = priority
	}
	rests := now.Mono < r.restUntil && !r.permits.Throttled()
	waiting = waiting && r.permits.Required && !rests
	urgent := waiting && r.permits.Spare() == 0 && !r.refused && !r.uncertain
	if now.Mono < r.reviewAt && !urgent {
		return
	}

	if waiting && r.permits.Spare() > 0 {
		pod.lanes.ShareStarts(r.queue, false)
	}
	r.checkStarts()
	changing := r.resizeStock(waiting, now.Mono)
	if changing || len(r.starting) > 0 {
		r.reviewAt = now.Mono + pod.reviewInterval(r)
	}

	member := semaphore.Member{Pod: r.member, Session: pod.session.id, Pending: r.permits.Held + len(r.starting), Unused: r.unused}
	if missing := r.stock - r.permits.Spare(); missing > 0 {
		member.Demand = semaphore.Demand{Permits: missing, Priority: r.priority}
	} else {
		r.refused = false
	}
	if r.needsWrite(&member, now.Mono) {
		member.Demand.Lanes = cmp.Or(pod.lanes.WaitingLanes(r.queue, r.priority), 1)
		pod.sendPermitWrite(r, &member)
	}
}

// checkStarts drops the runs that have used their permits, or never will.
func (r *queueRate) checkStarts() {
	r.starting = slices.DeleteFunc(r.starting, func(held *heldRun) bool {
		if held.neverBegins() {
			r.unused++
			return true
		}
		return held.begun()
	})
}

// reviewInterval returns the pause between two writes. A start counts against the rate from its grant
// until one window after its report, so a short window needs frequent writes. They compete with those of
// the other pods.
func (pod *Pod) reviewInterval(r *queueRate) time.Duration {
	const longest = 100 * time.Millisecond
	rivals := time.Duration(max(len(r.record.Pods)-1, 0))
	return max(startPoll, min(r.override.Rate.Per/25, longest), min(rivals*pod.roundTrip(), 3*longest))
}

// resizeStock adapts the stock to the turns since the previous review, and gives back the surplus. It
// reports whether the next review may change the stock without a further event.
func (r *queueRate) resizeStock(waiting bool, now time.Duration) (changing bool) {
	old, turns := r.stock, r.permits.Turns-r.turns
	r.turns = r.permits.Turns
	if turns > 0 {
		r.idleSince = now
	}
	switch {
	case !r.permits.Required:
	case !waiting:
		r.stock = max(old/2, turns)
	case r.permits.Spare() == 0:
		r.stock = max(old, 2*turns, 1)
	case r.yieldsPermit(now):
		r.stock = 0
		r.restUntil = now + permitRest + rand.N(permitRest) //nolint:gosec // only jitter
	default:
		r.stock = max(old/2, 2*turns, 1)
	}
	r.giveBack(max(0, r.permits.Spare()-r.stock))
	return turns > 0 || r.stock != old
}

const (
	permitRest    = 4 * slotReservation
	permitsPerPod = 10 // a window with this many starts for each pod can spare an idle permit
)

// yieldsPermit reports whether the pod must give up the permit that it keeps for its next free worker,
// because other pods need it. The pod then rests, which means that it asks only if a worker stays free.
func (r *queueRate) yieldsPermit(now time.Duration) bool {
	scarce := r.override.Rate.Starts < permitsPerPod*len(r.record.Pods)
	contested := scarce && r.record.WaitsForPermits(func(session string) bool { return session != r.session })
	return now-r.idleSince >= slotReservation && (contested || r.record.Closed != 0)
}

// needsWrite reports whether the pod's entry is outdated, or the record must be polled.
func (r *queueRate) needsWrite(member *semaphore.Member, now time.Duration) bool {
	stored := r.record.Member(r.member)
	switch {
	case r.uncertain, member.Pending != stored.Pending:
		return true
	case member.Demand.Permits == 0:
		return stored.Demand.Permits > 0 || member.Pending > 0 && now >= r.pollAt
	}
	outdated := stored.Demand.Permits > 0 && (stored.Demand.Priority != r.priority || stored.Session != member.Session)
	return outdated || !r.refused || now >= r.pollAt
}

func (pod *Pod) sendPermitWrite(r *queueRate, member *semaphore.Member) {
	write := &groupWrite{name: keyspace.QueueRateGroup(r.queue), queueRate: r.override, member: *member, force: r.uncertain}
	r.busy = true
	r.uncertain = false
	pod.tasks.Go(func() {
		pod.writeGroups(write)
		pod.inbox.call(func(now clock.Reading) { pod.handlePermitWrite(r, write, now) })
	})
}

func (pod *Pod) handlePermitWrite(r *queueRate, write *groupWrite, now clock.Reading) {
	r.busy = false
	if write.err != nil || write.member.Session != pod.session.id {
		r.uncertain = true
		r.reviewAt = now.Mono + semaphore.Poll/4
		return
	}
	r.record = write.stored
	r.session = write.member.Session
	r.reviewAt = now.Mono + pod.reviewInterval(r)
	r.pollAt = now.Mono + semaphore.Poll
	if write.queueRate != r.override {
		r.unused += write.permits
		return
	}

	r.permits.Held += write.permits
	if write.permits > 0 {
		r.idleSince = now.Mono
	}
	r.refused = write.permits < write.member.Demand.Permits
	if r.refused {
		pod.lanes.ShareStarts(r.queue, true)
		longest := maxRateSleep
		if r.record.HasOtherPods(r.member) { // they may give permits back
			longest = semaphore.Poll
		}
		r.pollAt = now.Mono + min((r.record.NextPermitAt(r.override, now.Store)-now.Store).Duration(), longest)
	}
}

// queueRatesWait returns how long the event loop may sleep before it must call syncQueueRates.
func (pod *Pod) queueRatesWait(now time.Duration) time.Duration {
	wait := maxLoopSleep
	for _, r := range pod.queueRates {
		for _, at := range []time.Duration{r.reviewAt, r.pollAt} {
			if at > now {
				wait = min(wait, at-now)
			}
		}
	}
	return wait
}
