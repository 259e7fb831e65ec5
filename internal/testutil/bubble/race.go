//go:build race

package bubble

import (
	"runtime"
	"sync"
)

// bubbles tracks the synctest bubbles that are currently running.
var bubbles struct {
	mu         sync.Mutex
	active     int
	processors int // GOMAXPROCS before the first bubble started
}

// oneProcessor sets GOMAXPROCS to 1 until every caller has called the returned function.
func oneProcessor() (end func()) {
	bubbles.mu.Lock()
	defer bubbles.mu.Unlock()
	if bubbles.active++; bubbles.active == 1 {
		bubbles.processors = runtime.GOMAXPROCS(1)
	}
	return func() {
		bubbles.mu.Lock()
		defer bubbles.mu.Unlock()
		if bubbles.active--; bubbles.active == 0 {
			runtime.GOMAXPROCS(bubbles.processors)
		}
	}
}
