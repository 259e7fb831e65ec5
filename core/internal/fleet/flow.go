package fleet

import (
	"sync"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// FlowSeconds is the length of the window over which a pod counts the attempts of tasks.
const FlowSeconds = 10

// FlowWindow returns the latest window of whole seconds that has ended at now.
func FlowWindow(now clock.Micros) (from, to clock.Micros) {
	to = now - now%clock.Second
	return to - FlowSeconds*clock.Second, to
}

// A Flow counts the attempts of one queue's tasks that a pod has started. The JSON names are part of
// the stored format.
type Flow struct {
	Started int `json:"s"`           // attempts that started in the window
	Due     int `json:"d,omitempty"` // attempts that became due in the window
}

// A FlowMeter counts attempts for a pod's heartbeats. The zero value is ready to use, and its methods
// are safe for concurrent use.
type FlowMeter struct {
	mu      sync.Mutex
	byQueue map[string]*flowSeconds
}

// flowSeconds is a ring buffer with the window and the current second.
type flowSeconds [FlowSeconds + 1]flowSecond

type flowSecond struct {
	Flow

	start clock.Micros
}

func (f *flowSeconds) at(t clock.Micros) *Flow {
	start := t - t%clock.Second
	second := &f[int(t/clock.Second)%len(f)]
	if second.start != start {
		*second = flowSecond{start: start}
	}
	return &second.Flow
}

// Add counts an attempt that starts now.
func (m *FlowMeter) Add(queue string, due, now clock.Micros) {
	m.mu.Lock()
	defer m.mu.Unlock()
	seconds := m.byQueue[queue]
	if seconds == nil {
		seconds = &flowSeconds{}
		m.byQueue = lazymap.Set(m.byQueue, queue, seconds)
	}
	seconds.at(now).Started++
	if from, _ := FlowWindow(now); due >= from {
		seconds.at(min(due, now)).Due++
	}
}

// Read returns the counts of the window that has ended at now. It omits idle queues.
func (m *FlowMeter) Read(now clock.Micros) map[string]Flow {
	m.mu.Lock()
	defer m.mu.Unlock()
	from, to := FlowWindow(now)
	var flows map[string]Flow
	for queue, seconds := range m.byQueue {
		var sum Flow
		for _, second := range seconds {
			if second.start >= from && second.start < to {
				sum.Started += second.Started
				sum.Due += second.Due
			}
		}
		if sum != (Flow{}) {
			flows = lazymap.Set(flows, queue, sum)
		}
	}
	return flows
}
