package runner

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Brief runs with the same fire time share a goroutine, highest priority first.
// A run that blocks or calls runtime.Goexit must not delay the others.
func TestBlockedRunDelaysNoOthers(t *testing.T) {
	t.Parallel()
	for name, ends := range map[string]bool{"ends the goroutine": true, "is long": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var ran []int
				c := clock.New(nil)
				work := &workerPool{limit: 8, idle: func() {}, run: func(h *Call) {
					mu.Lock()
					ran = append(ran, h.priority)
					mu.Unlock()
					switch {
					case h.priority != 7:
					case ends:
						runtime.Goexit()
					default:
						time.Sleep(time.Minute)
					}
				}}
				s := newStartTimer(c, work)
				add := func(priority int, at clock.Micros) {
					s.add(&Call{priority: priority, brief: true}, at)
				}
				due := c.Now().Store + clock.Second
				for priority := range 10 {
					add(priority, due)
				}
				time.Sleep(1100 * time.Millisecond)
				mu.Lock()
				if len(ran) != 10 || !slices.Equal(ran[:3], []int{9, 8, 7}) {
					t.Errorf("ran %v, want all of 0 to 9, and 9, 8 and 7 first", ran)
				}
				mu.Unlock()
				add(0, c.Now().Store)
				time.Sleep(time.Second)
				mu.Lock()
				if len(ran) != 11 {
					t.Error("what was due later did not run")
				}
				mu.Unlock()
				time.Sleep(time.Minute)
			})
		})
	}
}

// Runner.execute hands a run back if the clock has stepped back since the run was dispatched. The
// timer must then wait instead of spinning.
func TestTimerWaitsAfterClockStepsBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const step = 4 * time.Second
		var behind atomic.Int64
		c := clock.New(func() time.Time { return time.Now().Add(-time.Duration(behind.Load())) })
		s := newStartTimer(c, nil)
		due := c.Now().Store + clock.Second
		dispatchedAgain := make(chan clock.Micros, 1)
		s.workers = &workerPool{limit: 8, idle: func() {}, run: func(call *Call) {
			if behind.CompareAndSwap(0, int64(step)) {
				s.add(call, due)
				return
			}
			dispatchedAgain <- c.Now().Store
		}}

		s.add(&Call{brief: true}, due)
		if at := <-dispatchedAgain; at != due {
			t.Errorf("the run was dispatched again at %v, want %v", at.Time(), due.Time())
		}
	})
}
