package finder

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// A reason says why a scan should read sooner than its pace allows.
type reason uint32

const (
	largeBacklog reason = 1 << iota // the sweep has found more work than it can read
	lanesMissing                    // the pod may not know all of its lanes
	gap                             // change notifications were lost
	announced                       // a notification has shown that the lanes are not empty
	discovered                      // the scan has found a lane that the pod did not know
	linesListed                     // the scan of the heads has completed a round
)

// A pace limits how often a scan reads.
type pace struct {
	interval time.Duration // the shortest pause
	ratio    time.Duration // the pause lasts this many times as long as the work before it
	longest  time.Duration
}

// pauseAfter returns the pause after work that has taken the given time.
func (p pace) pauseAfter(took time.Duration) time.Duration {
	return max(p.interval, min(p.ratio*took, p.longest))
}

// A pacer makes the goroutine of a scan wait, and lets other goroutines hurry it. A reason stays pending
// until the scan takes it, and only a new one wakes the scan.
type pacer struct {
	wake    chan struct{}
	reasons atomic.Uint32
}

func newPacer() *pacer { return &pacer{wake: make(chan struct{}, 1)} }

func (p *pacer) hurry(r reason) {
	if !p.pending(r) {
		p.note(r)
		clock.Signal(p.wake)
	}
}

// note is like hurry, but does not wake the scan.
func (p *pacer) note(r reason) { p.reasons.Or(uint32(r)) }

func (p *pacer) pending(r reason) bool { return p.reasons.Load()&uint32(r) != 0 }

func (p *pacer) take(r reason) bool { return p.reasons.And(^uint32(r))&uint32(r) != 0 }

// forever is a pause that only a reason ends.
const forever = time.Duration(math.MaxInt64)

// wait pauses until the time has passed or the scan is hurried. It returns false if ctx has ended.
func (p *pacer) wait(ctx context.Context, pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-p.wake:
	}
	return ctx.Err() == nil
}
