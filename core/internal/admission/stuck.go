package admission

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// maxStuckHandlers is the number of stuck handlers at which a job gets no further attempt. It lets
// a job continue after a single hang.
const maxStuckHandlers = 2

// Workers describes the workers of a pod.
type Workers struct {
	Total       int
	Reserved    int // for jobs
	QueueLimits map[string]int
}

// usable returns how many of the workers that a job may use have no stuck handler.
func (w *Workers) usable(spec *jobdef.Spec, local *fleet.Stuck) int {
	workers := w.Total - local.Handlers
	if !spec.WaitsInLane() {
		return workers
	}
	queue := spec.QueueName()
	queueLimit := cmp.Or(w.QueueLimits[queue], w.Total)
	return min(workers-w.Reserved, queueLimit-local.Tasks[queue])
}

// StuckLocally reports whether the stuck handlers of one pod keep a job from starting there. It serves
// every-pod jobs, whose runs count only on their own pod.
func StuckLocally(spec *jobdef.Spec, workers Workers, local *fleet.Stuck) bool {
	return (&stuckHandlers{local: local}).block(spec, &workers)
}

// SetStuck passes the pod's own stuck handlers.
func (c *Controller) SetStuck(local *fleet.Stuck) { c.stuck.local = local }

// stuckHandlers holds the counts that decide whether a pod starts an attempt.
type stuckHandlers struct {
	local     *fleet.Stuck
	elsewhere []*fleet.Stuck // of the other pods that have any
}

func stuckElsewhere(view *fleet.View, self string) (counts []*fleet.Stuck) {
	if view == nil {
		return nil
	}
	for _, peer := range view.All {
		if peer.ID != self && len(peer.Status.Stuck.Jobs) > 0 {
			counts = append(counts, &peer.Status.Stuck)
		}
	}
	return counts
}

// block reports whether a job or its group already holds as many workers with stuck handlers as it
// may (R48).
func (s *stuckHandlers) block(spec *jobdef.Spec, workers *Workers) bool {
	if len(s.local.Jobs) == 0 && len(s.elsewhere) == 0 {
		return false
	}
	usable := workers.usable(spec, s.local)
	return s.blockJob(spec, usable) || s.blockGroup(spec, usable)
}

// stuckLimit returns how many stuck handlers one job can have.
func stuckLimit(spec *jobdef.Spec) int {
	if spec.Group == "" {
		return maxStuckHandlers
	}
	return min(maxStuckHandlers, spec.ConcurrencyLimit())
}

func (s *stuckHandlers) blockJob(spec *jobdef.Spec, usableWorkers int) bool {
	total := s.local.Jobs.Of(spec.ID)
	for _, other := range s.elsewhere {
		total += other.Jobs.Of(spec.ID)
	}
	return total >= stuckLimit(spec) || (total > 0 && usableWorkers <= 1)
}

// blockGroup reports whether the job's group has to wait. One hung job must not stop its group, and
// neither must one hung pod, so the other pod with the highest count is left out.
func (s *stuckHandlers) blockGroup(spec *jobdef.Spec, usableWorkers int) bool {
	if spec.Group == "" {
		return false
	}
	counted := s.local.Groups.Of(spec.Group)
	leftOut := 0
	for _, other := range s.elsewhere {
		n := other.Groups.Of(spec.Group)
		counted += min(n, leftOut)
		leftOut = max(n, leftOut)
	}

	severalJobs := stuckLimit(spec) + 1
	if usableWorkers <= 1 {
		return counted > 0 && counted+leftOut >= severalJobs
	}
	return counted >= max(severalJobs, spec.ConcurrencyLimit())
}
