package finder

import (
	"context"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	idleCheckInterval = 2 * time.Second  // how often an idle period is rechecked, in case a notification was lost
	busyCheckInterval = 5 * time.Second  // how often a busy pod checks for an idle period
	idleMaxEntries    = 16               // the pod is not idle if a queue has this many upcoming entries
	idleMargin        = 2 * clock.Second // allowance for stale reads and clock skew
	idleMaxSleep      = time.Minute      // longest sleep during an idle period
)

// An idlePeriod is a time span in which no entry becomes due, so the scans can sleep.
// It lasts until the earliest entry in the pod's queues. It starts only if no run is active,
// because a run could create an earlier entry. Any change notification ends the period.
type idlePeriod struct {
	mu        sync.Mutex
	until     clock.Micros
	announced time.Duration // monotonic time of the latest change notification
	shortened chan struct{} // closed when the period is shortened; nil if no goroutine is waiting
}

// EndIdle ends the idle period, because something may have become due.
func (f *Finder) EndIdle(now clock.Reading) {
	f.idle.mu.Lock()
	defer f.idle.mu.Unlock()
	f.idle.announced = now.Mono
	f.idle.setEnd(0)
}

// setEnd sets the end of the idle period to t. If that shortens the period, it wakes the sleeping
// goroutines.
func (p *idlePeriod) setEnd(t clock.Micros) {
	if t < p.until && p.shortened != nil {
		close(p.shortened)
		p.shortened = nil
	}
	p.until = t
}

// begin sets the end of the idle period from a read that started at mono. It ignores the result if
// a change was announced after or shortly before mono, because the read may have missed that
// change.
func (p *idlePeriod) begin(until clock.Micros, mono time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.announced == 0 || mono-p.announced > idleMargin.Duration() {
		p.setEnd(until)
	}
}

// sleep waits until margin before the end of the idle period, but no longer than most. It returns
// false immediately if there is no time to wait.
func (p *idlePeriod) sleep(ctx context.Context, now clock.Reading, margin clock.Micros, most time.Duration) bool {
	p.mu.Lock()
	wait := min((p.until - margin - now.Store).Duration(), most)
	if wait <= 0 {
		p.mu.Unlock()
		return false
	}
	if p.shortened == nil {
		p.shortened = make(chan struct{})
	}
	shortened := p.shortened
	p.mu.Unlock()

	ctxtime.SleepOrWake(ctx, wait, shortened)
	return true
}

// covers reports whether the idle period lasts at least until t.
func (p *idlePeriod) covers(t clock.Micros) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return t <= p.until
}

// checkIdle updates the idle period from the due index and returns the delay until the next check.
func (r *reader) checkIdle(ctx context.Context, now clock.Reading) time.Duration {
	until := r.nextDue(ctx, now)
	r.idle.begin(until, now.Mono)
	if until == 0 {
		return busyCheckInterval
	}
	return idleCheckInterval
}

// nextDue returns the time until which no entry becomes due, or 0 if the pod is not idle. It reads
// ahead by the longest session TTL of any pod, because every active run has an entry within that
// range.
func (r *reader) nextDue(ctx context.Context, now clock.Reading) (until clock.Micros) {
	until = now.Store + idleMargin
	for _, p := range r.view.All {
		until = max(until, now.Store+clock.FromDuration(p.TTL)+idleMargin)
	}

	horizon := until
	for _, queue := range r.Queues {
		recs, err := r.next(ctx, new(rangeOf(queue, r.Stripes, 0, horizon, idleMaxEntries)))
		if err != nil || len(recs) >= idleMaxEntries {
			return 0
		}
		for i := range recs {
			if state, err := step.DecodeState(recs[i].State); err != nil || len(state.Runs) > 0 || len(state.Backfills) > 0 {
				return 0
			}
			until = min(until, clock.FromTime(recs[i].Due))
		}
	}

	if until <= now.Store+clock.Second {
		return 0
	}
	return until
}
