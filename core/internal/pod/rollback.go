package pod

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// An adopter is a core.Adopter.
type adopter interface {
	Adopt(ctx context.Context) (epoch string, err error)
}

// A rollbackReporter is a core.RollbackReporter.
type rollbackReporter interface {
	adopter
	Rollback(ctx context.Context) (string, error)
}

// After a rollback, the store does not reject a pod that never saw the lost commits. With
// Options.Adopt, such a pod still adopts the store on behalf of the pods that are rejected.

// adoptAtStart adopts a reported rollback before the pod claims anything. Otherwise the pod would
// repeat the fire times whose outcomes were lost.
func (pod *Pod) adoptAtStart(ctx context.Context, store rollbackReporter) {
	if problem := pod.reportedRollback(ctx, store); problem != "" {
		pod.adoptStore(ctx, store, problem)
	}
}

// rollbackDuty adopts reported rollbacks. It acts on the second report in a row, which gives a
// rejected pod time to adopt the store itself.
func (pod *Pod) rollbackDuty(store rollbackReporter) duty.Duty {
	reported := false
	check := func(ctx context.Context) time.Duration {
		problem := pod.reportedRollback(ctx, store)
		if problem != "" && reported {
			pod.adoptStore(ctx, store, problem)
			pod.probe() // passes the new epoch to the loop
		}
		reported = problem != "" && !reported
		return duty.AfterInterval
	}
	return duty.Duty{On: duty.EveryPod, Interval: 2 * pod.fleet.sessions.Interval(), Run: check}
}

func (pod *Pod) reportedRollback(ctx context.Context, store rollbackReporter) string {
	ctx, cancel := context.WithTimeout(ctx, pod.opts.SessionTTL/2)
	defer cancel()
	problem, _ := store.Rollback(ctx) // the session manager reports an unreachable store
	return problem
}

const adoptionRisk = "unfinished work in the restored data runs again, backfill and downstream runs with new idempotency keys, " +
	"and recently revoked tokens can be valid again; check for repeated work, and run belfry token list"

// adoptStore tries to accept the store's current data, and logs the result.
func (pod *Pod) adoptStore(ctx context.Context, store adopter, problem string) {
	ctx, cancel := context.WithTimeout(ctx, pod.opts.SessionTTL/2)
	defer cancel()
	log := cmp.Or(pod.opts.Logger, slog.Default()).With(slog.String("pod", pod.opts.Name), slog.String("rollback", problem))
	epoch, err := store.Adopt(ctx)
	if err != nil {
		log.WarnContext(ctx, "could not adopt the rolled-back store; retrying", slog.Any("error", err))
		return
	}
	log.WarnContext(ctx, "adopted the rolled-back store; all pods resume", slog.String("epoch", epoch), slog.String("risk", adoptionRisk))
}

// staleJobs lists the jobs whose records the pod read in an earlier epoch. A restored store can
// reuse version numbers, so compare-and-set does not protect a change computed from such a record.
type staleJobs struct {
	epoch *string
	jobs  []*heldJob
}

// refreshStale drops or rereads every held job after the epoch has changed. A job with a request in
// flight stays listed until the response arrives, because a failed request returns no record.
func (pod *Pod) refreshStale(stale *staleJobs) {
	if epoch := pod.shared.epoch.Load(); epoch != stale.epoch {
		if stale.epoch != nil && !simswitch.BreakOldEpoch {
			pod.specs.Clear()
			stale.jobs = slices.Collect(maps.Values(pod.jobs.byKey))
		}
		stale.epoch = epoch
	}
	stale.jobs = slices.DeleteFunc(stale.jobs, func(job *heldJob) bool {
		switch {
		case pod.jobs.byKey[job.rec.Key] != job: // the pod has already dropped the job
		case job.inFlight:
			return false
		case job.change == nil && len(job.runs) == 0 && len(job.events) == 0:
			pod.forget(job)
		default:
			pod.reread(job)
		}
		return true
	})
}
