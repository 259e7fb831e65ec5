package web

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	maxIncluded = 2000        // jobs that a snapshot adds to the survey of a large cluster
	maxChanged  = 500         // how many of those are jobs that were changed through this handler
	borrowFor   = time.Minute // how long a quick snapshot may use an earlier snapshot's upstream jobs and errors
)

// quick is like get, but it does not wait for the survey of a large cluster. Unless a recent
// snapshot is cached, the result then has pods and counts but no jobs.
func (f *snapshotCache) quick(ctx context.Context) (*snapshot, error) {
	if x := f.cached(); x != nil {
		return x, nil
	}
	v, err := f.s.Survey(ctx, admin.SurveyQuery{CensusOnly: true})
	if err != nil {
		return nil, err
	}
	if v.Census == nil {
		return f.get(ctx)
	}
	x := newSnapshot(v, time.Now())
	missing := append(v.Census.Truncated, health.StateOverdue, health.StateRunning, sortUnusual) //nolint:gocritic // assigned below
	if last := f.latest(); last != nil && time.Since(last.read) < borrowFor {
		x.upstream, x.byJob = last.upstream, last.byJob
	} else {
		missing = append(missing, sortUpstream)
	}
	slices.Sort(missing)
	x.Survey.Census.Truncated = slices.Compact(missing)
	return x, nil
}

// latest returns the last snapshot that was read, however old it is. The result may be nil.
func (f *snapshotCache) latest() *snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}

// included returns the IDs that the survey of a large cluster must include. The timeline needs the
// jobs of the latest incidents. The event stream needs the jobs that were running or paused, so that
// it can report the end of the run or the pause. A user's own change must be visible before the
// census has noticed it.
func (f *snapshotCache) included(ctx context.Context, old *snapshot) ([]string, error) {
	if old != nil && old.Survey.Census == nil {
		return nil, nil
	}
	f.mu.Lock()
	ids := slices.Clone(f.changed)
	f.mu.Unlock()
	for o, err := range f.s.Outcomes(ctx, core.OutcomeQuery{Limit: detailedIncidents, Brief: true}) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, o.Job)
	}
	if old == nil {
		return ids, nil
	}
	for i := range min(len(old.incidents), detailedIncidents) { // the incidents of tasks may have displaced these
		ids = append(ids, old.incidents[i].Job)
	}
	for i := range old.Jobs {
		if j := &old.Jobs[i]; len(j.Pending) > 0 || j.Paused != nil {
			ids = append(ids, j.ID)
		}
	}
	return ids[:min(len(ids), maxIncluded)], nil
}
