package pod

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// maxStuckHandlers is the number of stuck handlers at which a job gets no further attempt. It lets
// a job continue after a single hang.
const maxStuckHandlers = 2

// waitsForStuckHandlers reports whether a job or its group already holds as many workers with stuck
// handlers as it may (R48). Any goroutine may call it.
func (pod *Pod) waitsForStuckHandlers(spec *jobdef.Spec) bool {
	stuck := stuckHandlers{local: pod.runs.stuck.Load()}
	if spec.EveryPod == "" { // the runs of an every-pod job count only on their own pod
		stuck.elsewhere = pod.shared.view.Load().StuckElsewhere()
	}
	if len(stuck.local.Jobs) == 0 && len(stuck.elsewhere) == 0 {
		return false
	}
	stuck.lastWorker = pod.usableWorkers(spec, stuck.local) <= 1
	return stuck.blockJob(spec) || stuck.blockGroup(spec)
}

// usableWorkers returns how many of the workers that a job may use have no stuck handler.
func (pod *Pod) usableWorkers(spec *jobdef.Spec, local *fleet.Stuck) int {
	workers := pod.opts.Concurrency - local.Handlers
	if !spec.WaitsInLane() {
		return workers
	}
	queue := spec.QueueName()
	queueLimit := cmp.Or(pod.opts.QueueLimits[queue], pod.opts.Concurrency)
	return min(workers-pod.opts.ReservedWorkers, queueLimit-local.Tasks[queue])
}

// stuckHandlers holds the counts that decide whether a pod starts an attempt.
type stuckHandlers struct {
	local      *fleet.Stuck
	elsewhere  []fleet.Stuck
	lastWorker bool // the attempt would take the only worker that the pod has left for it
}

// stuckLimit returns how many stuck handlers one job can have.
func stuckLimit(spec *jobdef.Spec) int {
	if spec.Group == "" {
		return maxStuckHandlers
	}
	return min(maxStuckHandlers, spec.ConcurrencyLimit())
}

func (s *stuckHandlers) blockJob(spec *jobdef.Spec) bool {
	total := s.local.Jobs.Of(spec.ID)
	for _, other := range s.elsewhere {
		total += other.Jobs.Of(spec.ID)
	}
	return total >= stuckLimit(spec) || (total > 0 && s.lastWorker)
}

// blockGroup reports whether the job's group has to wait. One hung job must not stop its group, and
// neither must one hung pod, so the other pod with the highest count is left out.
func (s *stuckHandlers) blockGroup(spec *jobdef.Spec) bool {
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
	if s.lastWorker {
		return counted > 0 && counted+leftOut >= severalJobs
	}
	return counted >= max(severalJobs, spec.ConcurrencyLimit())
}
