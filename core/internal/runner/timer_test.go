package runner

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Brief runs with the same fire time execute on the timer's goroutine, highest priority first.
// A run that blocks or calls runtime.Goexit must not delay the others.
func TestBlockedInlineRunDelaysNoOthers(t *testing.T) {
	t.Parallel()
	for name, ends := range map[string]bool{"ends the goroutine": true, "is long": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var ran []int
				c, stop := clock.New(nil), make(chan struct{})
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
				go s.lead(stop)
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
				close(stop)
				time.Sleep(time.Minute)
			})
		})
	}
}

// The timer uses worker goroutines only for runs that are not brief.
func TestTimerRunsBriefRunsInline(t *testing.T) {
	t.Parallel()
	brief, first, long := [2]bool{true, false}, [2]bool{false, true}, [2]bool{}
	for _, tt := range []struct {
		name  string
		group [][2]bool // brief and durationUnknown of each run
		here  bool
	}{
		{"brief ones", [][2]bool{brief, brief, brief}, true},
		{"the first of a job", [][2]bool{first}, true},
		{"the first of two jobs", [][2]bool{first, first}, false},
		{"a long one", [][2]bool{long}, false},
		{"a long one among brief ones", [][2]bool{brief, long}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c, stop := clock.New(nil), make(chan struct{})
				work := &workerPool{limit: 8, idle: func() {}, run: func(*Call) {}}
				s := newStartTimer(c, work)
				go s.lead(stop)
				due := c.Now().Store + clock.Second
				for _, h := range tt.group {
					s.add(&Call{Spec: &jobdef.Spec{}, brief: h[0], durationUnknown: h[1]}, due)
				}
				time.Sleep(2 * time.Second)
				if here := work.progress().taken == 0; here != tt.here {
					t.Errorf("run by the leader: %v, want %v", here, tt.here)
				}
				close(stop)
				synctest.Wait()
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
		stop := make(chan struct{})
		defer close(stop)
		go s.lead(stop)

		s.add(&Call{brief: true}, due)
		if at := <-dispatchedAgain; at != due {
			t.Errorf("the run was dispatched again at %v, want %v", at.Time(), due.Time())
		}
	})
}
