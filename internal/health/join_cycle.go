package health

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// maxCycleSearch limits the number of jobs that one search for a cycle of joins visits or reads.
const maxCycleSearch = 64

// JoinStarters holds, by the ID of a join, the jobs that link to it and that it does not require.
// Such a job starts the join directly. A nil JoinStarters means that these jobs are unknown.
type JoinStarters map[string][]string

// FindJoinStarters finds the starters of the joins in required. It returns nil if these joins form
// no cycle, or if the survey may lack some link.
func FindJoinStarters(survey *admin.Survey, required KnownJobs) JoinStarters {
	if survey.Census != nil || survey.Migration != nil || survey.Scoped || !required.hasCycle() {
		return nil
	}
	starters := JoinStarters{}
	for i := range survey.Jobs {
		j := &survey.Jobs[i]
		if j.Problem != "" {
			return nil
		}
		for _, id := range slices.Concat(j.OnSuccess, j.OnFailure, j.OnEnd) {
			if join := required[id]; join != nil && !slices.Contains(join.Requires, j.ID) {
				starters[id] = append(starters[id], j.ID)
			}
		}
	}
	return starters
}

// deadlock returns the cycle through which join waits for itself, starting with the missing job id.
// It returns nil if there is none, or if a job outside the cycle may be able to start one of its jobs.
func (x *Judge) deadlock(join *core.JobStatus, id string) []string {
	if x.Starters == nil {
		return nil
	}
	cycle := x.Required.cycle(join, id)
	outside := func(job string) bool { return !slices.Contains(cycle, job) }
	for _, member := range cycle {
		if slices.ContainsFunc(x.Starters[member], outside) {
			return nil
		}
	}
	return cycle
}

// cycle returns the shortest list of idle joins that starts with id and ends with join, and in which
// each job waits for the next one. It returns nil if it finds none.
func (r KnownJobs) cycle(join *core.JobStatus, id string) []string {
	if !isIdleJoin(join) || !isIdleJoin(r[id]) {
		return nil
	}
	paths := [][]string{{id}}
	seen := map[string]bool{id: true}
	for i := 0; i < len(paths) && i < maxCycleSearch; i++ {
		path := paths[i]
		for _, next := range r[path[len(path)-1]].Join.Missing {
			if next == join.ID {
				return append(path, next)
			}
			if !seen[next] && isIdleJoin(r[next]) {
				seen[next] = true
				paths = append(paths, append(slices.Clone(path), next))
			}
		}
	}
	return nil
}

func (r KnownJobs) hasCycle() bool {
	for _, j := range r {
		if isIdleJoin(j) && slices.ContainsFunc(j.Join.Missing, func(id string) bool { return r.cycle(j, id) != nil }) {
			return true
		}
	}
	return false
}

// isIdleJoin reports whether j is a join that has no run and no result to deliver. j may be nil.
func isIdleJoin(j *core.JobStatus) bool {
	return j != nil && j.Join != nil && j.Problem == "" && !j.Deleted && len(j.Pending) == 0 && j.Downstream == nil
}

// readNestedJoins adds the jobs that the idle joins among ids wait for, directly or through other
// idle joins.
func (r KnownJobs) readNestedJoins(ctx context.Context, s JobReader, ids []string) error {
	queue := slices.Clone(ids)
	for i := 0; i < len(queue); i++ {
		j := r[queue[i]]
		if !isIdleJoin(j) {
			continue
		}
		for _, id := range j.Join.Missing {
			if slices.Contains(queue, id) || len(queue) >= maxCycleSearch {
				continue
			}
			queue = append(queue, id)
			if err := r.Read(ctx, s, id); err != nil {
				return err
			}
		}
	}
	return nil
}
