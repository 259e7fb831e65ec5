package plan

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
)

// earlyClaims holds what decides when, and how many, runs are claimed before they are due.
type earlyClaims struct {
	surplus      int           // claims beyond the number of workers
	othersWait   bool          // an overdue job needs a free worker
	lastDueClaim time.Duration // when such a job last got one

	lastClaim  clock.Micros // of an early claim
	lastSpread clock.Micros // when the due times were last spread out
	spread     bool         // lastSpread is less than one bucket ago
}

const (
	// surplusFactor multiplies the number of recently finished short runs. With a factor of one, a pod
	// that has fallen behind would never catch up, because late claims do not finish in bursts.
	surplusFactor = 4

	// Due times in more than spreadThreshold different milliseconds are spread out. They are claimed
	// earlier and in larger batches, because waking the event loop costs more than a claim.
	spreadThreshold   = 20
	spreadLead        = 100 * clock.Millisecond
	spreadBatchWindow = 50 * clock.Millisecond

	minLead = 5 * clock.Millisecond
)

func (p *Plan) prepareEarlyClaims() {
	e, now := &p.early, p.now.Store
	e.surplus = surplusFactor * p.rates.recentFinishes(p.now.Mono)

	overdueRequest := func(it item) bool {
		r := &it.node.entry.reservation
		return r.Reason >= ForSlotRequest && !r.Turn && r.From <= now-MinGrace
	}
	e.othersWait = p.waiting.oldestDue() <= now-MinGrace || p.workers.forSlots > 0 && slices.ContainsFunc(p.workers.active.items, overdueRequest)

	if len(p.waiting.early.peaks) > spreadThreshold {
		e.lastSpread = now
	}
	e.spread = now-e.lastSpread < assign.BucketLength // few entries remain near the end of a bucket
}

// earlyAllowance returns how many runs the pod may claim early. It exceeds the number of workers while
// runs are short. No worker is ever free then, so the surplus ends while another job starves.
func (p *Plan) earlyAllowance() int {
	if !p.MayClaim() {
		return 0
	}
	allowance := p.config.Workers - p.workers.claimed
	othersStarve := p.early.othersWait && p.now.Mono-p.early.lastDueClaim > MinGrace.Duration()
	if p.conditions.Stalled || othersStarve {
		return allowance
	}
	return allowance + p.early.surplus
}

// Lead returns the claim lead time: how long before their due time the next early claims are made.
func (p *Plan) Lead() clock.Micros {
	if len(p.waiting.early.items) == 0 {
		return minLead
	}
	lead := minLead + p.claimDuration()
	if p.early.spread {
		lead = max(lead+spreadBatchWindow, spreadLead)
	}
	return min(lead, step.MaxLead)
}

// claimDuration estimates the time for all early claims of the next millisecond that has any. It uses
// their peak number, because the current one would postpone the last claims of a burst until just
// before the fire time.
func (p *Plan) claimDuration() clock.Micros {
	early := &p.waiting.early
	return p.WorstCommit() + p.rates.timeForClaims(early.peakAt(early.time()))
}

// earlyClaimTime returns when the next early claims need a batch. That is normally one lead time before
// they are due. To keep batches large, it also waits half a lead time after the previous claims, unless
// the commit would then finish too late.
func (p *Plan) earlyClaimTime(lead clock.Micros) clock.Micros {
	due, latest := p.waiting.early.time(), lead
	if p.early.spread {
		latest -= spreadBatchWindow // leave time to fill the batch even if commits are slow
	}
	needed := min(p.claimDuration()+2*clock.Millisecond, latest)
	return max(due-lead, min(p.early.lastClaim+lead/2, due-needed))
}

// BatchWindow returns how long the results of runs are collected into one batch. The window is shorter
// for bursts, because their results arrive together.
func (p *Plan) BatchWindow() clock.Micros {
	if p.early.spread {
		return spreadBatchWindow
	}
	return 10 * clock.Millisecond
}
