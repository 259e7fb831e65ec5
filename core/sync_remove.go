package core

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/records"
)

// mayRemove reports whether the attempt may delete jobs. A program with handlers must wait until it runs. Any
// other program must not delete jobs if the running pods would roll its declaration back.
func (a *syncAttempt) mayRemove(ctx context.Context) (bool, error) {
	s := a.scheduler
	if started := s.Started(); started || s.requests.WillRun.Load() {
		return started, nil
	}
	pods, err := fleet.ListPeers(ctx, s.store)
	declaresAnother := func(pod *fleet.Peer) bool {
		hash, declares := pod.Status.Sets[a.id]
		return declares && hash != a.declaration.hash
	}
	return !slices.ContainsFunc(pods, declaresAnother), err
}

// remove deletes or marks the set's jobs that are neither declared nor spared, or sets a.deferred.
func (a *syncAttempt) remove(ctx context.Context, mayDelete bool, spared []string) error { //nolint:revive // the scan is the same
	keep := a.declaration.opts.KeepRemoved
	var ids []string
	pauses := map[string]Paused{}
	for job, err := range a.scheduler.Jobs(ctx, JobQuery{SkipTasks: true}) {
		if err != nil {
			return err
		}
		a.progressed()
		if job.Source == nil || job.Source.Name != a.name || a.declaration.job(job.ID) != nil || slices.Contains(spared, job.ID) {
			continue
		}
		if !keep && !mayDelete {
			a.deferred = true
			return nil
		}
		ids = append(ids, job.ID)
		if job.Paused != nil && !keep {
			pauses[job.ID] = *job.Paused
		}
	}

	for page := range slices.Chunk(ids, MaxBatch) {
		// The scan may have seen the jobs of a newer declaration. A read of the record could be
		// stale, so only a write proves that there is no such declaration.
		var forgotten []string
		err := a.ifCurrent(ctx, func(record *records.Sync) bool {
			forgotten = record.RememberPauses(pauses)
			return true
		})
		if err != nil {
			return err
		}
		pauses = nil
		a.warnOfLostPauses(ctx, forgotten)
		if keep {
			err = a.scheduler.MarkLeft(ctx, a.name, page)
		} else {
			_, err = a.scheduler.Prune(ctx, a.name, page)
		}
		if err != nil {
			return err
		}
	}
	a.result.Removed = append(a.result.Removed, ids...)
	return nil
}

func (a *syncAttempt) warnOfLostPauses(ctx context.Context, ids []string) {
	if len(ids) == 0 {
		return
	}
	cmp.Or(a.scheduler.opts.Logger, slog.Default()).WarnContext(ctx,
		"too many paused jobs were removed to remember all pauses; if you declare these jobs again, pause them again",
		slog.String("set", a.name), slog.Int("jobs", len(ids)), slog.Any("ids", loggedIDs(ids)))
}
