package core

import (
	"slices"
	"time"
)

// A claimPlanner queues the due-index entries that the pod holds and decides when to claim them
// (R17).
type claimPlanner struct {
	ahead  jobQueue   // entries that may be claimed before they are due
	atDue  []jobQueue // entries that may be claimed only once they are due; parallel to queues
	queues []string   // the pod's job queues, followed by "" for all other queues
	turn   int        // the element of atDue that supplied the previous entry
	rate   podRates

	claimed    micros // when a trigger was last claimed ahead of its due time
	lastSpread micros // when the queued due times last exceeded spreadThreshold
	spread     bool   // lastSpread is less than one bucket ago
	late       micros // lateness of the most recent claim
	lateAt     micros // time of the most recent claim
}

// spreadThreshold separates a burst from a spread-out load. The load is spread out if the queued
// due times fall into more distinct milliseconds than this.
const spreadThreshold = 20

// Entries with spread-out due times are claimed earlier and in larger batches, because waking the
// event loop costs more than a claim.
const (
	spreadLead        = 100 * millisecond
	spreadBatchWindow = 50 * millisecond
	maxLead           = 500 * millisecond
)

// overdue reports whether any queued entry is more than 20 ms past its due time.
func (p *claimPlanner) overdue(now micros) bool {
	limit := now - 20*millisecond
	first := p.earliest()
	return len(p.ahead.heap) > 0 && p.ahead.heap[0].when < limit || first != nil && first.when < limit
}

func newClaimPlanner(queues []string) claimPlanner {
	queues = append(slices.Clone(queues), "")
	return claimPlanner{ahead: jobQueue{bursts: map[micros]burstCount{}}, atDue: make([]jobQueue, len(queues)), queues: queues}
}

// earliest returns the first entry of all atDue queues, or nil if they are empty.
func (p *claimPlanner) earliest() (first *queueItem) {
	for i := range p.atDue {
		if h := p.atDue[i].heap; len(h) > 0 && (first == nil || h[0].before(first)) {
			first = &h[0]
		}
	}
	return first
}

// nextDue returns the due job to claim next, or nil. If inTurns is true, the job queues take turns,
// so that a burst in one queue does not delay the others.
func (p *claimPlanner) nextDue(now micros, inTurns bool) *heldJob { //nolint:revive // the flag describes the pod's load
	if !inTurns {
		if first := p.earliest(); first != nil && first.when <= now {
			return first.job
		}
		return nil
	}
	for range p.atDue {
		p.turn = (p.turn + 1) % len(p.atDue)
		if h := p.atDue[p.turn].heap; len(h) > 0 && h[0].when <= now {
			return h[0].job
		}
	}
	return nil
}

// minGrace is the grace period while commits are fast.
const minGrace = 150 * millisecond

// grace returns how long an entry must be overdue before the next-ranked pod may claim it.
func (p *claimPlanner) grace() micros {
	return max(minGrace, min(4*p.rate.worstCommit(), second))
}

// nextClaims returns the time at which the next queued entries should be claimed.
func (p *claimPlanner) nextClaims(now micros) micros {
	next := now + toMicros(maxLoopSleep)
	if first := p.earliest(); first != nil {
		next = min(next, first.when)
	}
	if len(p.ahead.heap) > 0 {
		next = min(next, p.claimTime())
	}
	return next
}

// claimTime returns when the next entries should be claimed ahead of their due time. That is
// normally one lead time before they are due. To keep batches large, it also waits half a lead time
// after the previous claims, unless the commit would then finish too late.
func (p *claimPlanner) claimTime() micros {
	head := p.ahead.heap[0].when
	lead := p.lead()
	needed := min(p.claimDuration(head)+2*millisecond, lead-p.claimBatchWindow()) // leave time to fill the batch even if commits are slow
	return max(head-lead, min(p.claimed+lead/2, head-needed))
}

// claimDuration estimates the time needed to claim all entries that are due in the same millisecond
// as t.
func (p *claimPlanner) claimDuration(t micros) micros {
	return p.rate.worstCommit() + p.rate.timeForClaims(p.ahead.burstSize(t))
}

// noteSpread records whether the queued due times are spread out. A positive result lasts for one
// bucket length, because few entries remain queued near the end of a bucket.
func (p *claimPlanner) noteSpread(now micros) {
	if len(p.ahead.bursts) > spreadThreshold {
		p.lastSpread = now
	}
	p.spread = now-p.lastSpread < bucketLength
}

// claimBatchWindow returns the minimum time for which claims are collected into one batch.
func (p *claimPlanner) claimBatchWindow() micros {
	if p.spread {
		return spreadBatchWindow
	}
	return 0
}

// lead returns the claim lead time: how long before their due time the next entries are claimed. It
// covers the estimated time to commit the claims plus the batch window.
func (p *claimPlanner) lead() micros {
	if len(p.ahead.heap) == 0 {
		return 5 * millisecond
	}
	lead := 5*millisecond + p.claimDuration(p.ahead.heap[0].when) + p.claimBatchWindow()
	if p.spread {
		lead = max(lead, spreadLead)
	}
	return min(lead, maxLead)
}

// completionBatchWindow returns how long completions are collected into one batch. The window is
// shorter for bursts, because their completions arrive together.
func (p *claimPlanner) completionBatchWindow() micros {
	if p.spread {
		return spreadBatchWindow
	}
	return 10 * millisecond
}

// keepMargin returns how much later than planned another pod may have prefetched a bucket from a
// slow store. The margin is capped because an entry held by two pods causes a conflict, and
// conflicts slow the store further.
func (p *claimPlanner) keepMargin() micros {
	return 20*millisecond + min(2*micros(p.rate.typicalCommit), 130*millisecond)
}

// claimableAt returns the time at which the job's entry should be claimed.
func (p *claimPlanner) claimableAt(j *heldJob) micros {
	if j.claimableAhead() {
		return j.due - p.lead()
	}
	return j.due
}

// hold queues a job's entry until it is time to claim it.
func (p *claimPlanner) hold(j *heldJob) {
	if j.claimableAhead() {
		p.ahead.push(j, j.due)
		return
	}
	i := slices.Index(p.queues, j.rec.Queue)
	if i < 0 {
		i = len(p.queues) - 1
	}
	p.atDue[i].push(j, j.due)
}

// eventTime returns the deadline for writing a job's pending events. This is the end of the batch
// window or shortly before the job's next fire time, whichever comes first.
func (p *claimPlanner) eventTime(j *heldJob, now clockReading) micros {
	if j.writeBy == 0 {
		j.writeBy = now.store
		if ev := &j.events[0]; ev.typ == evFinished {
			j.writeBy = min(j.writeBy, ev.at) + p.completionBatchWindow() // time spent in the inbox counts towards the window
		}
		if c := j.st.Cursor; c != 0 && j.st.Mode == modeEnabled && j.spec.Overlap != OverlapAllow {
			j.writeBy = max(now.store, min(j.writeBy, j.spec.dueAt(c)-min(p.rate.worstCommit(), maxLead)-5*millisecond))
		}
	}
	return j.writeBy
}

// podRates holds a pod's measurements of its commit latency, claim throughput and run completion
// rate.
type podRates struct {
	commits       [commitsKept]slowestCommit
	latest        int64                  // monotonic second of the latest commit
	typicalCommit float64                // moving average of the commit latency, in microseconds
	opsPerSecond  float64                // moving average of the commit throughput
	finishes      [finishWindowsKept]int // ring buffer of short runs finished per finishWindow
	since         int64                  // number of the current finishWindow
}

// A slowestCommit records the highest commit latency in one second.
type slowestCommit struct {
	second int64
	took   micros
}

const (
	commitsKept         = 10               // seconds of commit latency history
	initialCommitTime   = 10 * millisecond // commit latency assumed before the first measurement
	initialOpsPerSecond = 20000.0          // throughput assumed before the first measurement
	finishWindow        = 150 * time.Millisecond
	finishWindowsKept   = 20 // three seconds in total
)

// observeCommit records that the store took d to commit a batch.
func (r *podRates) observeCommit(mono, d time.Duration) {
	now := int64(mono / time.Second)
	w := &r.commits[now%commitsKept]
	if w.second != now {
		*w = slowestCommit{second: now}
	}
	w.took = max(w.took, toMicros(d))
	r.typicalCommit += (float64(toMicros(d)) - r.typicalCommit) / 8
	r.latest = now
}

// observeBatch records that a batch of size operations took d, from building the batch to receiving
// its results. With a fast store, most of that time is the pod's own processing.
func (r *podRates) observeBatch(d time.Duration, size int) {
	if size < 32 || d <= 0 {
		return // a small batch measures latency, not throughput
	}
	speed := float64(size) / d.Seconds()
	if r.opsPerSecond == 0 {
		r.opsPerSecond = speed
	}
	r.opsPerSecond += (speed - r.opsPerSecond) / 8
}

// worstCommit returns the highest commit latency in the commitsKept seconds up to the latest
// commit.
func (r *podRates) worstCommit() micros {
	worst := micros(0)
	for _, w := range r.commits {
		if w.second != 0 && w.second > r.latest-commitsKept {
			worst = max(worst, w.took)
		}
	}
	if worst == 0 {
		return initialCommitTime
	}
	return worst
}

// timeForClaims estimates the time for n claims at the measured throughput, with a 50% safety
// margin.
func (r *podRates) timeForClaims(n int) micros {
	speed := r.opsPerSecond
	if speed == 0 {
		speed = initialOpsPerSecond
	}
	return micros(1.5 * float64(n) / speed * float64(second))
}

// observeFinish records that a handler has returned. Only short runs are counted, because only they
// let the pod claim more runs than it has worker slots.
func (r *podRates) observeFinish(mono, took time.Duration) {
	r.advanceWindows(mono)
	if took < finishWindow {
		r.finishes[r.since%finishWindowsKept]++
	}
}

// recentFinishes returns the largest number of short runs that the pod recently finished in two
// consecutive windows. A window is as long as the minimum grace period. Two are summed because a
// burst usually crosses a window boundary.
func (r *podRates) recentFinishes(mono time.Duration) int {
	r.advanceWindows(mono)
	most := 0
	for i := range int64(finishWindowsKept - 1) {
		w := r.since + 1 + i // oldest window first
		most = max(most, r.finishes[w%finishWindowsKept]+r.finishes[(w+1)%finishWindowsKept])
	}
	return most
}

// advanceWindows advances the ring buffer to the current window and zeroes the windows that it
// enters.
func (r *podRates) advanceWindows(mono time.Duration) {
	now := int64(mono / finishWindow)
	for r.since = max(r.since, now-finishWindowsKept); r.since < now; {
		r.since++
		r.finishes[r.since%finishWindowsKept] = 0
	}
}
