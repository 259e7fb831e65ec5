package finder

import (
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// The assignment ignores handlers, so it can give a job to one pod after another that cannot run it.
// For an overdue job whose handler some pods lack, a pod therefore also ranks itself among only those
// pods that can run everything that it can (R13).

// A substituteRanking is that second ranking, for one queue, view and session.
type substituteRanking struct {
	view     *fleet.View
	session  string
	assigner assign.Assigner
	needed   bool // some pods of the queue are not substitutes
}

// substituteRanking returns the second ranking for the current view.
func (s *sweeper) substituteRanking(session string) *substituteRanking {
	if s.substitutes.view != s.view || s.substitutes.session != session {
		pods := s.view.Substitutes(s.queue.name, session)
		assigner := assign.NewAssigner(len(s.Stripes))
		assigner.SetPods(map[string][]assign.Assignee{s.queue.name: pods})
		s.substitutes = substituteRanking{view: s.view, session: session, assigner: assigner, needed: len(pods) < len(s.view.Pods[s.queue.name])}
	}
	return &s.substitutes
}

// takeMisassigned posts the jobs that the second ranking gives to this pod, and reports whether it has
// found any. recs are overdue entries that are assigned to other pods.
func (s *sweeper) takeMisassigned(ctx context.Context, recs []storetype.Record, session string, now clock.Micros) bool {
	ranking := s.substituteRanking(session)
	if !ranking.needed {
		return false
	}

	recs = slices.DeleteFunc(recs, func(rec storetype.Record) bool {
		return !ranking.assigner.OwnsBacklog(&rec, session, now) || strings.Contains(rec.Key, keyspace.TaskMark) // any pod can file a task
	})
	lacking := map[string]bool{} // whether some pods lack a handler
	return s.postWhere(ctx, recs, func(job *Job) bool {
		handler := job.Spec.QualifiedHandler()
		if _, known := lacking[handler]; !known {
			lacking[handler] = s.view.Audience(s.queue.name, handler) != 0
		}
		return lacking[handler] && !job.IsChore() && s.Filter.CanRun(job.Spec)
	})
}
