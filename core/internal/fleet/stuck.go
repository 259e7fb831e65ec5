package fleet

import (
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// Stuck counts a pod's handlers that ignore their cancellation (R48). The JSON names are part of the
// stored format.
type Stuck struct {
	Handlers int            `json:"n,omitempty"`
	Tasks    map[string]int `json:"q,omitempty"` // the handlers of tasks, by queue

	// Jobs and Groups include the handlers that are about to be abandoned.
	Jobs   StuckCounts `json:"j,omitempty"`
	Groups StuckCounts `json:"g,omitempty"`
}

// StuckCounts counts handlers by the hash of a name, so that hundreds of names fit into a heartbeat.
type StuckCounts map[uint64]int

// Add counts one handler, and returns the counts like append. c may be nil.
func (c StuckCounts) Add(name string) StuckCounts {
	return lazymap.Set(c, keyspace.Hash(name), c.Of(name)+1)
}

// Of returns the count for a name.
func (c StuckCounts) Of(name string) int {
	if len(c) == 0 {
		return 0
	}
	return c[keyspace.Hash(name)]
}
