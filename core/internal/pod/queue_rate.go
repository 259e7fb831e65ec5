package pod

import (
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
	queue     string
	member    string // identifies this pod in the record, across sessions
	override  semaphore.Override
	permits   *lane.Permits
	session   string       // under which the store has granted the permits
	starting  []*heldRun   // the runs with a permit whose handlers may not have begun
	unused    int          // see semaphore.Member.Unused
	startedBy clock.Micros // see semaphore.Member.StartedBy

	stock     int           // the number of spare permits to aim for
	priority  int           // of the lanes that have waited last
	lanes     float64       // their number
	keepUntil time.Duration // see keepWorkers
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
	pod.admission.SetQueueRate(r.queue, r.permits.Required)
	r.giveBack(r.permits.Held)
	r.stock = 0
	r.turns = r.permits.Turns
	r.refused = false
	r.restUntil = 0
	pod.lanes.ShareEqually(r.queue, lane.Workers)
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
		pod.lanes.ShareEqually(r.queue, lane.Workers)
	}
	r.checkStarts()
	r.keepWorkers(now.Mono)
	changing := pod.resizeStock(r, waiting, now.Mono)
	if changing || len(r.starting) > 0 {
		r.reviewAt = now.Mono + pod.writeGap(r)
	}

	member := semaphore.Member{Pod: r.member, Session: pod.session.id, Pending: r.permits.Held + len(r.starting), Unused: r.unused, StartedBy: r.startedBy}
	if missing := r.stock - r.permits.Spare(); missing > 0 {
		member.Demand = semaphore.Demand{Permits: missing, Priority: r.priority}
	} else {
		r.refused = false
	}
	if r.needsWrite(&member, now.Mono) {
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
		if !held.begun() {
			return false
		}
		r.startedBy = max(r.startedBy, held.started+clock.FromDuration(startPoll)) // the handler is called just after that time
		return true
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
func (pod *Pod) resizeStock(r *queueRate, waiting bool, now time.Duration) (changing bool) {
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
		rest := permitRest * time.Duration(max(len(pod.fleet.view.All), 1))
		r.restUntil = now + rest + rand.N(rest)
	default:
		r.stock = max(old/2, 2*turns, 1)
	}
	r.giveBack(max(0, r.permits.Spare()-r.stock))
	return turns > 0 || r.stock != old
}

const (
	permitRest    = 2 * slotReservation // for each pod, because all of them may be busy
	permitsPerPod = 10                  // a window with this many starts for each pod can spare an idle permit
)

// yieldsPermit reports whether the pod must give up the permit that it keeps for its next free worker,
// because other pods need it. The pod then rests, which means that it asks only if a worker stays free.
func (r *queueRate) yieldsPermit(now time.Duration) bool {
	scarce := r.isSlow() || r.override.Rate.Starts < permitsPerPod*len(r.record.Pods)
	contested := scarce && r.record.WaitsForPermits(func(session string) bool { return session != r.session })
	return now-r.idleSince >= slotReservation && (contested || r.record.Closed != 0)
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
