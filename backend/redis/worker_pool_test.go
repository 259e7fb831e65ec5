package redis

import (
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestWorkerPool checks that sequential calls reuse one goroutine and concurrent calls each get
// their own. Only a few idle goroutines may remain until the store is closed.
func TestWorkerPool(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		closed := make(chan struct{})
		c := newWorkerPool(closed)
		var mu sync.Mutex
		by := map[string]int{}
		call := func(hold <-chan struct{}) func() {
			return func() {
				<-hold
				mu.Lock()
				by[goroutine()]++
				mu.Unlock()
			}
		}
		free := make(chan struct{})
		close(free)
		for range 10 {
			c.do(call(free))
			synctest.Wait()
		}
		if len(by) != 1 {
			t.Errorf("calls one after the other were done by %d goroutines", len(by))
		}
		hold := make(chan struct{})
		for range 3 * maxIdle {
			c.do(call(hold))
		}
		close(hold)
		synctest.Wait()
		if len(by) != 3*maxIdle {
			t.Errorf("%d calls at once were done by %d goroutines", 3*maxIdle, len(by))
		}
		if n := c.idle.Load(); n != maxIdle {
			t.Errorf("%d goroutines wait, not %d", n, maxIdle)
		}
		close(closed) // synctest verifies that all goroutines exit
	})
}

// goroutine returns an identifier of the calling goroutine.
func goroutine() string {
	b := make([]byte, 64)
	name, _, _ := strings.Cut(string(b[:runtime.Stack(b, false)]), "[")
	return name
}
