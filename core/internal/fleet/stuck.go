package fleet

import (
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lazymap"
)

// Stuck counts a pod's handlers that ignore their cancellation (R48). The JSON names are part of the
// stored format.
type Stuck struct {
	Handlers int            `json:"n,omitempty"`
	Tasks    map[string]int `json:"q,omitempty"` // the handlers of tasks, by queue

	// Jobs has the count for each job by a hash of its ID, so that hundreds fit into a heartbeat. It
	// includes the handlers that are about to be abandoned.
	Jobs map[uint64]int `json:"j,omitempty"`
}

// AddJob counts a handler in Jobs.
func (s *Stuck) AddJob(id string) {
	s.Jobs = lazymap.Set(s.Jobs, keyspace.Hash(id), s.OfJob(id)+1)
}

// OfJob returns the count for a job.
func (s *Stuck) OfJob(id string) int {
	if len(s.Jobs) == 0 {
		return 0
	}
	return s.Jobs[keyspace.Hash(id)]
}

func (s *Stuck) addJobsOf(other *Stuck) {
	for job, n := range other.Jobs {
		s.Jobs = lazymap.Set(s.Jobs, job, s.Jobs[job]+n)
	}
}

// StuckElsewhere returns the number of a job's stuck handlers on the other pods.
func (v *View) StuckElsewhere(id string) int {
	if v == nil {
		return 0
	}
	return v.stuck.OfJob(id)
}
