package web

import (
	"maps"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// addRequiredJobs reads the jobs that the join j requires, and sets the health and the unlinked jobs
// in a. The snapshot is not enough, because it omits jobs in a large cluster, and can be older
// than the definition of j.
func (q *request) addRequiredJobs(a *jobResponse, j *core.JobStatus, x *snapshot) error {
	required := health.KnownJobs{}
	if x.Starters != nil { // a cycle can include jobs that j does not require
		maps.Copy(required, x.Required)
	}
	for _, id := range j.Requires {
		if err := required.Read(q.Context(), q.api.s, id); err != nil {
			return err
		}
		if required.BrokenLink(j.ID, id) != nil {
			a.Unlinked = append(a.Unlinked, id)
		}
		if required.Absent(id) {
			a.Absent = append(a.Absent, id)
		}
	}
	judge := x.Judge
	judge.Required = required
	a.Health = judge.Health(j)
	return nil
}
