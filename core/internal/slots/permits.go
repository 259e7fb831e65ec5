package slots

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// Lanes is what the table needs from the dispatcher's [lane.Chooser] to manage a queue's permits.
type Lanes interface {
	Permits(queue string) *lane.Permits
	TopPriority(queue string) (priority int, waiting bool)
	WaitingLanes(queue string, priority int) float64
	ShareEqually(queue string, resource lane.Resource)
}

// A queueRate keeps a small stock of permits for the lanes of one queue (R55).
type queueRate struct {
	record

	queue     string
	override  semaphore.Override
	permits   *lane.Permits
	session   string       // under which the store has granted the permits
	starting  []Run        // the runs with a permit whose handlers may not have begun
	startedBy clock.Micros // see semaphore.Member.StartedBy

	stock     int           // the number of spare permits to aim for
	priority  int           // of the lanes that have waited last
	lanes     float64       // their number
	keepUntil time.Duration // see keepWorkers
	turns     int           // lane.Permits.Turns at the latest review
	idleSince time.Duration // since when a spare permit has found no worker
	restUntil time.Duration // see yieldsPermit
	refused   bool          // the latest write has got fewer permits than it asked for
	reviewAt  time.Duration // the earliest time for the next change of the stock
}

func (t *Table) rateOf(queue string) *queueRate {
	if i := slices.Index(t.config.Queues, queue); i >= 0 {
		return t.rates[i]
	}
	return nil
}

// SetRate puts the override of one of Config.Queues into effect. The permits of the previous rate are void.
func (t *Table) SetRate(queue string, override semaphore.Override) {
	r := t.rateOf(queue)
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
	t.config.Lanes.ShareEqually(queue, lane.Workers)
}

func (r *queueRate) giveBack(permits int) {
	r.permits.Held -= permits
	r.unused += permits
}

// UsePermit reports whether the rate of a queue lets a claimed task start. Its turn has reserved a permit,
// but that can become void before the store confirms the claim.
func (t *Table) UsePermit(queue string, run Run) bool {
	r := t.rateOf(queue)
	if r == nil || !r.permits.Required {
		return true
	}
	if r.permits.Held == 0 || r.session != t.session {
		return false
	}
	r.permits.Held--
	r.starting = append(r.starting, run)
	return true
}

// syncRate returns the write that requests or returns permits, or reports starts. It returns nil if none is needed.
func (t *Table) syncRate(r *queueRate) *Write {
	if r.session != t.session { // other pods count the permits of a lost session as used
		r.giveBack(r.permits.Held)
	}
	inUse := r.permits.Required || r.uncertain || r.state.Member(t.config.Member).Pod != ""
	if !inUse || r.busy || !t.conditions.MayWrite || !t.reviewStock(r) {
		return nil
	}

	w := t.newWrite(&r.record)
	w.member.Pending = r.permits.Held + len(r.starting)
	w.member.StartedBy = r.startedBy
	if missing := r.stock - r.permits.Spare(); missing > 0 {
		w.member.Demand = semaphore.Demand{Permits: missing, Priority: r.priority}
	} else {
		r.refused = false
	}
	if !r.needsWrite(&w.member, t.now.Mono) {
		return nil
	}

	r.lanes = cmp.Or(t.config.Lanes.WaitingLanes(r.queue, r.priority), r.lanes, 1)
	w.member.Demand.Lanes = r.lanes
	if r.stock == 1 { // the first task waits for one round, even if the pod has only a fraction of its lane
		w.member.Demand.Lanes = max(r.lanes, 1)
	}
	w.rate = r
	w.permits = semaphore.PermitRequest{Override: r.override, Pause: time.Duration(max(len(r.state.Pods), 1)) * t.writeGap(r)}
	return new(w)
}

// needsWrite reports whether the pod's entry is outdated, or the record must be polled.
func (r *queueRate) needsWrite(member *semaphore.Member, now time.Duration) bool {
	stored := r.state.Member(member.Pod)
	switch {
	case r.uncertain, member.Pending != stored.Pending:
		return true
	case member.Demand.Permits == 0:
		return stored.Demand.Permits > 0 || member.Pending > 0 && now >= r.pollAt
	}
	outdated := stored.Demand.Permits > 0 && (stored.Demand.Priority != r.priority || stored.Session != member.Session)
	return outdated || !r.refused || now >= r.pollAt
}

func (t *Table) handleRateWrite(w *Write) {
	r, now := w.rate, t.now.Mono
	if r.failed {
		r.reviewAt = now + retryAfter
		return
	}
	r.session = t.session
	r.reviewAt = now + t.pauseAfter(w)
	r.pollAt = now + semaphore.Poll
	if w.permits.Override != r.override {
		r.unused += w.grantedPermits
		return
	}

	r.permits.Held += w.grantedPermits
	if w.grantedPermits > 0 {
		r.idleSince = now
	}
	r.refused = w.grantedPermits < w.member.Demand.Permits
	if r.refused {
		t.config.Lanes.ShareEqually(r.queue, lane.Starts)
		longest := maxRateSleep
		if r.state.HasOtherPods(t.config.Member) { // they may give permits back
			longest = semaphore.Poll
		}
		r.pollAt = now + min((r.state.NextPermitAt(r.override, t.now.Store)-t.now.Store).Duration(), longest)
	}
}

// writeGap returns the mean time between two writes of the record by any pods. Permits that become free
// wait for the next write, so a short window needs frequent ones.
func (t *Table) writeGap(r *queueRate) time.Duration {
	const shortest, longest = 20 * time.Millisecond, 100 * time.Millisecond
	return max(shortest, min(r.override.Rate.Per/25, longest), 3*t.conditions.RoundTrip/2)
}

// pauseAfter leaves a gap for each pod in the record. Its length is random, so that some gaps are long
// enough for the compare-and-set of a distant pod.
func (t *Table) pauseAfter(w *Write) time.Duration {
	gaps := min(t.config.Rand.ExpFloat64(), 4)
	if w.written {
		gaps += float64(max(len(w.stored.Pods)-1, 0))
	}
	return max(startPoll, time.Duration(gaps*float64(t.writeGap(w.rate))))
}

// reviewStock adapts a queue's stock of permits, and reports whether it was time to.
func (t *Table) reviewStock(r *queueRate) bool {
	now := t.now.Mono
	priority, waiting := t.config.Lanes.TopPriority(r.queue)
	if waiting {
		r.priority = priority
	}
	rests := now < r.restUntil && !r.permits.Throttled()
	waiting = waiting && r.permits.Required && !rests
	urgent := waiting && r.permits.Spare() == 0 && !r.refused && !r.uncertain
	if now < r.reviewAt && !urgent {
		return false
	}

	if waiting && r.permits.Spare() > 0 {
		t.config.Lanes.ShareEqually(r.queue, lane.Workers)
	}
	r.checkStarts()
	r.keepWorkers(now)
	if changing := t.resizeStock(r, waiting); changing || len(r.starting) > 0 {
		r.reviewAt = now + t.writeGap(r)
	}
	return true
}

// checkStarts drops the runs that have used their permits, or never will.
func (r *queueRate) checkStarts() {
	r.starting = slices.DeleteFunc(r.starting, func(run Run) bool {
		at, decided := run.Start()
		if at != 0 {
			r.startedBy = max(r.startedBy, at+clock.FromDuration(startPoll)) // the handler is called just after that time
		} else if decided {
			r.unused++
		}
		return decided
	})
}

// keepPeriod is the time over which a queue's need for workers is measured.
const keepPeriod = time.Second

// keepWorkers lets the queue keep the workers that it has used lately, unless its permits are rare.
func (r *queueRate) keepWorkers(now time.Duration) {
	if now < r.keepUntil {
		return
	}
	r.keepUntil = now + keepPeriod
	r.permits.Keep = max(1, r.permits.TakePeak())
	if r.isSlow() {
		r.permits.Keep = 0
	}
}

// isSlow reports whether the rate allows less than one start in each keepPeriod.
func (r *queueRate) isSlow() bool {
	return r.override.Rate.Per > time.Duration(r.override.Rate.Starts)*keepPeriod
}

// resizeStock adapts the stock to the turns since the previous review, and gives back the surplus. It
// reports whether the next review may change the stock without a further event.
func (t *Table) resizeStock(r *queueRate, waiting bool) (changing bool) {
	now := t.now.Mono
	old, turns := r.stock, r.permits.Turns-r.turns
	r.turns = r.permits.Turns
	if turns > 0 {
		r.idleSince = now
	}
	switch {
	case !r.permits.Required:
	case !waiting:
		r.stock = max(old/2, turns-1) // a single task is no reason for a stock
	case r.permits.Spare() == 0:
		r.stock = max(old, 2*turns, 1)
	case r.yieldsPermit(now):
		r.stock = 0
		rest := permitRest * time.Duration(max(t.conditions.Pods, 1))
		r.restUntil = now + rest + time.Duration(t.config.Rand.Int64N(int64(rest)))
	default:
		r.stock = max(old/2, 2*turns, 1)
	}
	r.giveBack(max(0, r.permits.Spare()-r.stock))
	return turns > 0 || r.stock != old
}

const (
	permitRest    = 2 * Reservation // for each pod, because all of them may be busy
	permitsPerPod = 10              // a window with this many starts for each pod can spare an idle permit
)

// yieldsPermit reports whether the pod must give up the permit that it keeps for its next free worker,
// because other pods need it. The pod then rests, which means that it asks only if a worker stays free.
func (r *queueRate) yieldsPermit(now time.Duration) bool {
	scarce := r.isSlow() || r.override.Rate.Starts < permitsPerPod*len(r.state.Pods)
	contested := scarce && r.state.WaitsForPermits(func(session string) bool { return session != r.session })
	return now-r.idleSince >= Reservation && (contested || r.state.Closed != 0)
}
