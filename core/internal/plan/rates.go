package plan

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// rates holds a pod's measurements of its commits and its runs.
type rates struct {
	commits       [commitsKept]slowestCommit
	worstCommit   clock.Micros           // the highest latency in commits
	typicalCommit float64                // moving average of the commit latency, in microseconds
	opsPerSecond  float64                // moving average of the commit throughput
	finishes      [finishWindowsKept]int // ring buffer of short runs finished per finishWindow
	window        int64                  // number of the current finishWindow
}

// A slowestCommit records the highest commit latency in one second.
type slowestCommit struct {
	second int64
	took   clock.Micros
}

const (
	commitsKept         = 10                     // seconds of commit latency history
	initialCommitTime   = 10 * clock.Millisecond // commit latency assumed before the first measurement
	initialOpsPerSecond = 20000.0                // throughput assumed before the first measurement
	finishWindow        = 150 * time.Millisecond
	finishWindowsKept   = 20 // three seconds in total
)

// ObserveCommit records how long the store took to commit a batch.
func (p *Plan) ObserveCommit(took time.Duration) {
	r, second := &p.rates, int64(p.now.Mono/time.Second)
	current := &r.commits[second%commitsKept]
	if current.second != second {
		*current = slowestCommit{second: second}
	}
	current.took = max(current.took, clock.FromDuration(took))
	r.typicalCommit += (float64(clock.FromDuration(took)) - r.typicalCommit) / 8

	r.worstCommit = 0
	for _, c := range r.commits {
		if c.second != 0 && c.second > second-commitsKept {
			r.worstCommit = max(r.worstCommit, c.took)
		}
	}
}

// ObserveBatch records how long a batch of size operations took, from building the batch to
// receiving its results. With a fast store, most of that time is the pod's own processing.
func (p *Plan) ObserveBatch(took time.Duration, size int) {
	if size < 32 || took <= 0 {
		return // a small batch measures latency, not throughput
	}
	r, speed := &p.rates, float64(size)/took.Seconds()
	r.opsPerSecond = cmp.Or(r.opsPerSecond, speed)
	r.opsPerSecond += (speed - r.opsPerSecond) / 8
}

// WorstCommit returns the highest commit latency in the ten seconds up to the latest commit.
func (p *Plan) WorstCommit() clock.Micros { return cmp.Or(p.rates.worstCommit, initialCommitTime) }

// RoundTrip returns the typical duration of a store call.
func (p *Plan) RoundTrip() time.Duration { return clock.Micros(p.rates.typicalCommit).Duration() }

// MinGrace is the grace period while commits are fast.
const MinGrace = 150 * clock.Millisecond

// Grace returns how long an entry must be overdue before the next-ranked pod may claim it.
func (p *Plan) Grace() clock.Micros { return max(MinGrace, min(4*p.WorstCommit(), clock.Second)) }

// timeForClaims estimates the time for n claims at the measured throughput, with a 50% safety
// margin.
func (r *rates) timeForClaims(n int) clock.Micros {
	return clock.Micros(1.5 * float64(n) / cmp.Or(r.opsPerSecond, initialOpsPerSecond) * float64(clock.Second))
}

// ObserveFinish records that a handler has returned. Only short runs are counted, because only they
// let the pod claim more runs than it has workers.
func (p *Plan) ObserveFinish(took time.Duration) {
	r := &p.rates
	r.advanceWindows(p.now.Mono)
	if took < finishWindow {
		r.finishes[r.window%finishWindowsKept]++
	}
}

// recentFinishes returns the largest number of short runs that the pod recently finished in two
// consecutive windows. A window is as long as the minimum grace period. Two are summed because a
// burst usually crosses a window boundary.
func (r *rates) recentFinishes(mono time.Duration) int {
	r.advanceWindows(mono)
	most := 0
	for i := range int64(finishWindowsKept - 1) {
		w := r.window + 1 + i // oldest window first
		most = max(most, r.finishes[w%finishWindowsKept]+r.finishes[(w+1)%finishWindowsKept])
	}
	return most
}

// advanceWindows advances the ring buffer to the current window and zeroes the windows that it
// enters.
func (r *rates) advanceWindows(mono time.Duration) {
	now := int64(mono / finishWindow)
	r.window = max(r.window, now-finishWindowsKept)
	for r.window < now {
		r.window++
		r.finishes[r.window%finishWindowsKept] = 0
	}
}
