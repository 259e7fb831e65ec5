package pod

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A claimPlanner queues the due-index entries that the pod holds and decides when to claim them
// (R17).
type claimPlanner struct {
	ahead  jobQueue   // entries that may be claimed before they are due
	atDue  []jobQueue // entries that may be claimed only once they are due; one element for each of queues, and one for granted
	queues []string   // the pod's job queues, followed by "" for all other queues
	turn   int        // the index in atDue of the queue that had the last turn; len(atDue) stands for ahead
	rate   podRates

	// overlapping holds the due jobs that need a worker but cannot be in atDue, because they must
	// stay in jobTable.timed for their other runs. It has the time at which each began to wait.
	overlapping map[*heldJob]clock.Micros
	listing     map[*heldJob]bool // every-pod jobs that keep a worker; see awaitListing

	// receivers holds the jobs that pass a notification to a handler.
	receivers map[jobdef.Receiver]*receiver

	// writing holds the jobs that have a change in flight, by the time from which they need a worker.
	writing jobQueue

	burstSince     time.Duration // since when jobs have been claimed while others were due; otherwise 0
	refreshedAt    time.Duration // see refreshOverdue
	lastClaim      time.Duration // when a job last got a worker
	othersWait     bool          // see needsFreeWorker; updated in each round of the event loop
	lastDueClaim   time.Duration // see addDue
	lastEarlyClaim clock.Micros  // when a trigger was last claimed ahead of its due time
	lastSpread     clock.Micros  // when the queued due times last exceeded spreadThreshold
	spread         bool          // lastSpread is less than one bucket ago
	late           clock.Micros  // lateness of the most recent claim
	lateAt         clock.Micros  // time of the most recent claim
}

func newClaimPlanner(queues []string) claimPlanner {
	queues = append(slices.Clone(queues), "")
	return claimPlanner{
		ahead:       jobQueue{bursts: map[clock.Micros]burstCount{}},
		atDue:       make([]jobQueue, len(queues)+1),
		queues:      queues,
		overlapping: map[*heldJob]clock.Micros{},
	}
}

// spreadThreshold separates a burst from a spread-out load. The load is spread out if the queued
// due times fall into more distinct milliseconds than this.
const spreadThreshold = 20

// Entries with spread-out due times are claimed earlier and in larger batches, because waking the
// event loop costs more than a claim.
const (
	spreadLead        = 100 * clock.Millisecond
	spreadBatchWindow = 50 * clock.Millisecond
)

// overdue reports whether any queued entry is more than 20 ms past its due time.
func (p *claimPlanner) overdue(now clock.Micros) bool {
	return p.oldest() < now-20*clock.Millisecond
}

// backlogged reports whether a queued entry has waited so long that the jobs must take turns.
func (p *claimPlanner) backlogged(now clock.Micros) bool { return p.oldest() <= now-minGrace }

// earliest returns the first entry of all atDue queues, or nil if they are empty.
func (p *claimPlanner) earliest() (first *queueItem) {
	for i := range p.atDue {
		heap := p.atDue[i].heap
		if len(heap) == 0 {
			continue
		}
		if first == nil || heap[0].before(first) {
			first = &heap[0]
		}
	}
	return first
}

// oldest returns the time of the first entry of all queues, or never.
func (p *claimPlanner) oldest() clock.Micros {
	t := clock.Never
	if first := p.earliest(); first != nil {
		t = first.when
	}
	if len(p.ahead.heap) > 0 {
		t = min(t, p.ahead.heap[0].when)
	}
	return t
}

// nextDue returns the job to claim next, or nil if no entry of atDue is due. If inTurns is true, the job
// queues and the overdue entries of ahead take turns, so that none of them can starve the others.
func (p *claimPlanner) nextDue(now clock.Micros, inTurns bool) *heldJob {
	first := p.earliest()
	switch {
	case first == nil || first.when > now:
		return nil
	case !inTurns:
		return first.job
	}
	for {
		p.turn = (p.turn + 1) % (len(p.atDue) + 1)
		queue, dueBy := &p.ahead, now-minGrace
		if p.turn < len(p.atDue) {
			queue, dueBy = &p.atDue[p.turn], now
		}
		if queue.hasDue(dueBy) {
			return queue.heap[0].job
		}
	}
}

// minGrace is the grace period while commits are fast.
const minGrace = 150 * clock.Millisecond

// grace returns how long an entry must be overdue before the next-ranked pod may claim it.
func (p *claimPlanner) grace() clock.Micros {
	return max(minGrace, min(4*p.rate.worstCommit(), clock.Second))
}

// hasDue reports whether an entry that needs a free worker was due by t.
func (p *claimPlanner) hasDue(t clock.Micros) bool {
	first := p.earliest()
	return first != nil && first.when <= t
}

// firstDue returns the job with the highest priority among the first due jobs of all queues, or nil.
func (p *claimPlanner) firstDue(now clock.Micros) (first *heldJob) {
	if p.ahead.hasDue(now) {
		first = p.ahead.heap[0].job
	}
	for i := range p.atDue {
		if queue := &p.atDue[i]; queue.hasDue(now) && (first == nil || queue.heap[0].job.spec.Priority > first.spec.Priority) {
			first = queue.heap[0].job
		}
	}
	return first
}

// claimTime returns when the next entries should be claimed ahead of their due time. That is
// normally one lead time before they are due. To keep batches large, it also waits half a lead time
// after the previous claims, unless the commit would then finish too late.
func (p *claimPlanner) claimTime() clock.Micros {
	head := p.ahead.heap[0].when
	lead := p.lead()
	// Leave time to fill the batch even if commits are slow.
	needed := min(p.claimDuration(head)+2*clock.Millisecond, lead-p.claimBatchWindow())
	return max(head-lead, min(p.lastEarlyClaim+lead/2, head-needed))
}

// claimDuration estimates the time needed to claim all entries that are due in the same millisecond
// as t.
func (p *claimPlanner) claimDuration(t clock.Micros) clock.Micros {
	return p.rate.worstCommit() + p.rate.timeForClaims(p.ahead.burstSize(t))
}

// noteSpread records whether the queued due times are spread out. A positive result lasts for one
// bucket length, because few entries remain queued near the end of a bucket.
func (p *claimPlanner) noteSpread(now clock.Micros) {
	if len(p.ahead.bursts) > spreadThreshold {
		p.lastSpread = now
	}
	p.spread = now-p.lastSpread < assign.BucketLength
}

// claimBatchWindow returns the minimum time for which claims are collected into one batch.
func (p *claimPlanner) claimBatchWindow() clock.Micros {
	if p.spread {
		return spreadBatchWindow
	}
	return 0
}

// lead returns the claim lead time: how long before their due time the next entries are claimed. It
// covers the estimated time to commit the claims plus the batch window.
func (p *claimPlanner) lead() clock.Micros {
	if len(p.ahead.heap) == 0 {
		return 5 * clock.Millisecond
	}
	lead := 5*clock.Millisecond + p.claimDuration(p.ahead.heap[0].when) + p.claimBatchWindow()
	if p.spread {
		lead = max(lead, spreadLead)
	}
	return min(lead, step.MaxLead)
}

// completionBatchWindow returns how long completions are collected into one batch. The window is
// shorter for bursts, because their completions arrive together.
func (p *claimPlanner) completionBatchWindow() clock.Micros {
	if p.spread {
		return spreadBatchWindow
	}
	return 10 * clock.Millisecond
}

// keepMargin returns how much later than planned another pod may have prefetched a bucket from a
// slow store. The margin is capped because an entry held by two pods causes a conflict, and
// conflicts slow the store further.
func (p *claimPlanner) keepMargin() clock.Micros {
	return 20*clock.Millisecond + min(2*clock.Micros(p.rate.typicalCommit), 130*clock.Millisecond)
}

// claimableAt returns the time at which the job's entry should be claimed.
func (p *claimPlanner) claimableAt(job *heldJob) clock.Micros {
	if job.claimableAhead() {
		return job.due - p.lead()
	}
	return job.due
}

// hold queues a job's entry until it is time to claim it.
func (p *claimPlanner) hold(job *heldJob) {
	if simswitch.BreakClaimTime {
		p.awaitWorker(job, assign.BucketStart(assign.BucketOf(job.due)+1))
		return
	}
	if job.claimableAhead() {
		p.ahead.push(job, job.due)
		return
	}
	p.awaitWorker(job, job.due)
}

// awaitWorker queues a job for the first worker that is free from t on.
func (p *claimPlanner) awaitWorker(job *heldJob, t clock.Micros) {
	i := slices.Index(p.queues, job.rec.Queue)
	if i < 0 {
		i = len(p.queues) - 1
	}
	p.atDue[i].push(job, t)
}

// granted returns the element of atDue for the jobs that have a group slot.
func (p *claimPlanner) granted() *jobQueue { return &p.atDue[len(p.queues)] }

// awaitOverlap adds a job to overlapping. The job's position does not depend on its due time, because a
// backlog of old fire times would then take every worker from the other queues.
func (p *claimPlanner) awaitOverlap(job *heldJob, now clock.Micros) {
	if _, waits := p.overlapping[job]; !waits {
		p.overlapping[job] = now
	}
}

// eventTime returns the deadline for writing a job's pending events. This is the end of the batch
// window or shortly before the job's next fire time, whichever comes first. A queued run ends the
// window when it is due, because a task would otherwise take its worker (R39).
func (p *claimPlanner) eventTime(job *heldJob, now clock.Reading) clock.Micros {
	if job.writeBy == 0 {
		job.writeBy = now.Store
		if event := &job.events[0]; event.Type == step.EventFinished && !job.spec.Ordered {
			// Time spent in the inbox counts towards the window.
			job.writeBy = min(job.writeBy, event.At) + p.completionBatchWindow()
		}
		if due := job.blockedFireDue(); due != 0 {
			beforeNextFire := due - min(p.rate.worstCommit(), step.MaxLead) - 5*clock.Millisecond
			job.writeBy = max(now.Store, min(job.writeBy, beforeNextFire))
		}
	}
	return min(job.writeBy, queuedRunDue(&job.state, now.Store))
}

// blockedFireDue returns the due time of the job's next fire time, if the pod must write the job's
// pending events before it can claim that fire time. Otherwise it returns 0.
func (job *heldJob) blockedFireDue() clock.Micros {
	switch event := &job.events[0]; {
	case job.state.Mode != step.ModeEnabled:
		return 0
	case job.spec.AfterCompletion() && event.Type == step.EventFinished:
		return event.At + job.spec.Period()
	case job.state.Cursor == 0 || job.spec.Overlap == jobdef.OverlapAllow:
		return 0
	}
	return job.spec.DueAt(job.state.Cursor)
}
