package bench

import (
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// latenessLimit is the lateness at which a start counts as late in a throughput trial.
const latenessLimit = figure.HeldP99 * time.Millisecond

// A lateWatch counts the late and on-time starts in a window, so that a trial can be aborted as
// soon as it cannot pass.
type lateWatch struct {
	window span          // range of fire times
	left   atomic.Int64  // number of late starts still allowed
	over   chan struct{} // closed when there are too many late starts
	inTime atomic.Int64
}

func newLateWatch(window span, most int) *lateWatch {
	w := &lateWatch{window: window, over: make(chan struct{})}
	w.left.Store(int64(most))
	return w
}

// observe counts one handler start. It is safe for concurrent use.
func (w *lateWatch) observe(fire, start int64) {
	switch {
	case !w.window.has(fire):
	case start-fire < int64(latenessLimit):
		w.inTime.Add(1)
	case w.left.Add(-1) == -1:
		close(w.over)
	}
}

// maxLate returns an upper bound on the number of triggers that can start late while p99 lateness
// stays under the limit.
func (w *Workload) maxLate() int {
	fires := int((w.Window + w.Every - 1) / w.Every)
	return w.Jobs * fires / 100
}

// minOnTime returns a lower bound on the number of on-time starts that a passing trial has when the
// window ends. It excludes the last triggers of the window, which can still start on time
// afterwards.
func (w *Workload) minOnTime() int {
	return w.Jobs*int((w.Window-latenessLimit)/w.Every) - w.maxLate()
}
