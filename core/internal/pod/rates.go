package pod

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// podRates holds a pod's measurements of its commit latency, claim throughput and run completion
// rate.
type podRates struct {
	commits       [commitsKept]slowestCommit
	latest        int64                  // monotonic second of the latest commit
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

// observeCommit records how long the store took to commit a batch.
func (r *podRates) observeCommit(mono, elapsed time.Duration) {
	now := int64(mono / time.Second)
	w := &r.commits[now%commitsKept]
	if w.second != now {
		*w = slowestCommit{second: now}
	}
	w.took = max(w.took, clock.FromDuration(elapsed))
	r.typicalCommit += (float64(clock.FromDuration(elapsed)) - r.typicalCommit) / 8
	r.latest = now
}

// observeBatch records how long a batch of size operations took, from building the batch to
// receiving its results. With a fast store, most of that time is the pod's own processing.
func (r *podRates) observeBatch(elapsed time.Duration, size int) {
	if size < 32 || elapsed <= 0 {
		return // a small batch measures latency, not throughput
	}
	speed := float64(size) / elapsed.Seconds()
	if r.opsPerSecond == 0 {
		r.opsPerSecond = speed
	}
	r.opsPerSecond += (speed - r.opsPerSecond) / 8
}

// worstCommit returns the highest commit latency in the commitsKept seconds up to the latest
// commit.
func (r *podRates) worstCommit() clock.Micros {
	worst := clock.Micros(0)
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
func (r *podRates) timeForClaims(n int) clock.Micros {
	speed := r.opsPerSecond
	if speed == 0 {
		speed = initialOpsPerSecond
	}
	return clock.Micros(1.5 * float64(n) / speed * float64(clock.Second))
}

// observeFinish records that a handler has returned. Only short runs are counted, because only they
// let the pod claim more runs than it has worker slots.
func (r *podRates) observeFinish(mono, took time.Duration) {
	r.advanceWindows(mono)
	if took < finishWindow {
		r.finishes[r.window%finishWindowsKept]++
	}
}

// recentFinishes returns the largest number of short runs that the pod recently finished in two
// consecutive windows. A window is as long as the minimum grace period. Two are summed because a
// burst usually crosses a window boundary.
func (r *podRates) recentFinishes(mono time.Duration) int {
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
func (r *podRates) advanceWindows(mono time.Duration) {
	now := int64(mono / finishWindow)
	r.window = max(r.window, now-finishWindowsKept)
	for r.window < now {
		r.window++
		r.finishes[r.window%finishWindowsKept] = 0
	}
}
