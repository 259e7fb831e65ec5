package pod

import (
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// The assignment ignores handlers, so it can give a job to one pod after another that cannot run it.
// For an overdue job whose handler some pods lack, a pod therefore also ranks itself among only those
// pods that can run everything that it can (R13).

// takeMisassigned posts such jobs to the event loop, and reports whether it has found any. recs are
// overdue entries that are assigned to other pods.
func (s *sweeper) takeMisassigned(ctx context.Context, recs []storetype.Record, session string, now clock.Micros) (found bool) {
	if len(recs) == 0 {
		return false
	}
	r, queue := s.reader, s.queue.name
	pods := r.view.Substitutes(queue, session)
	if len(pods) == len(r.view.Pods[queue]) {
		return false
	}

	assignment := assign.New(assign.Key{Queue: queue, Bucket: assign.BucketOf(now), IgnoreSticky: true}, r.pod.stripes, pods)
	recs = slices.DeleteFunc(recs, func(rec storetype.Record) bool {
		return assignment.RankOf(rec.Stripe, session) != 0 || strings.Contains(rec.Key, keyspace.TaskMark) // any pod can file a task
	})
	for chunk := range slices.Chunk(recs, firstDecodeChunk) {
		jobs := slices.DeleteFunc(r.decode(ctx, chunk), func(job *heldJob) bool {
			return job.isChore() || !r.pod.canRun(job.spec) || r.view.Audience(queue, job.spec.QualifiedHandler()) == 0
		})
		r.pod.inbox.read(jobs)
		found = found || len(jobs) > 0
	}
	return found
}
