package why

import (
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

func (f *Facts) ablePods() []*core.Pod { return health.AblePods(f.pods, &f.job.Job, f.now) }

// explainContainment adds a line for each pod that may not start the job in spite of a free worker.
func (f *Facts) explainContainment(e *Explanation) {
	for _, pod := range f.ablePods() {
		if ejection := pod.EjectionFor(&f.job.Job); ejection != nil {
			e.add("ejected", "pod %s has left this handler to the other pods since %s, because its attempts there keep failing",
				pod.Name, explain.UTC(ejection.Since.Truncate(time.Second)))
		}
		if pod.Isolating && f.job.IsTask() {
			e.add("isolated", "pod %s starts no other task for up to two minutes, because a task that may crash it has its last attempt", pod.Name)
		}
		if pod.Stuck > 0 {
			e.add("stuck", "pod %s has handlers that ignore their cancellation; if they belong to this job or its group, it waits until they return or the pod restarts", pod.Name)
		}
	}
}
