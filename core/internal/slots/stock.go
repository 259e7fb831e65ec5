package slots

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
)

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
