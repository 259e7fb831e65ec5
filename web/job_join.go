package web

import (
	"errors"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/timetext"
)

// joinWords describes when a job with required upstream jobs runs.
func joinWords(j *core.Job) string {
	last := len(j.Requires) - 1
	if last == 0 {
		return "after " + j.Requires[0] + " has succeeded"
	}
	words := "after " + strings.Join(j.Requires[:last], ", ") + " and " + j.Requires[last] + " have succeeded"
	if j.RequiresWithin != 0 {
		words += " within " + timetext.Short(j.RequiresWithin) + " of each other"
	}
	return words
}

// unlinked returns the required jobs whose successes cannot reach j, because they do not exist or
// do not name j as a downstream job. It omits the jobs that the user may not read.
//
// The snapshot's list of upstream jobs can be incomplete, so each job that it lacks is read.
func (q *request) unlinked(j *core.Job, known []upstreamJob) ([]string, error) {
	var list []string
	for _, id := range j.Requires {
		if slices.ContainsFunc(known, func(u upstreamJob) bool { return u.ID == id && u.On != onFailure }) {
			continue
		}
		upstream, err := q.api.s.Job(q.Context(), id)
		switch {
		case errors.Is(err, core.ErrForbidden):
		case errors.Is(err, core.ErrNotFound):
			list = append(list, id)
		case err != nil:
			return nil, err
		case upstream.Problem == "" && !slices.Contains(upstream.OnSuccess, j.ID) && !slices.Contains(upstream.OnEnd, j.ID):
			list = append(list, id)
		}
	}
	return list, nil
}
