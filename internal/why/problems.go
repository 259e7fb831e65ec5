package why

import (
	"context"

	"github.com/belfry-io/belfry/internal/health"
)

// readHealth reads the pods, the job's problems, and the upstream jobs that it is waiting for.
func (f *Facts) readHealth(ctx context.Context, s Source) error {
	cluster, err := health.ReadAround(ctx, s, &f.job)
	if err != nil {
		return err
	}
	needsPod := !f.job.Finished
	if needsPod && health.UnservedJob(cluster.Pods, &f.job.Job, cluster.Now).Exists() {
		// The store may have stopped the pods. The explanation is useful even if this check fails.
		cluster.Store, _ = health.ReadStore(ctx, s, health.CheckOf(s.Store()))
	}
	f.pods = cluster.Pods
	f.overrides = cluster.Overrides
	f.join = cluster.Join(&f.job)
	f.problems = cluster.ProblemsOf(&f.job)
	return nil
}

// explainProblems adds each problem with its remedy.
func (f *Facts) explainProblems(e *Explanation) {
	for i := range f.problems {
		p := &f.problems[i]
		e.add(string(p.Severity), "%s: %s", p.Kind, p.Cause)
		e.advise("fix", p.Remedy)
	}
}
