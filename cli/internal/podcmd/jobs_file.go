package podcmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/execlog"
	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/base/jobsource"
	"github.com/belfry-io/belfry/jobfile"
)

// importJobs stores the jobs of --jobs-file. With --for it returns the end of the period in which
// they fire.
func (plan *podPlan) importJobs(ctx context.Context, s *core.Scheduler) (time.Time, error) {
	if plan.length == 0 {
		return time.Time{}, plan.declareFile(withGrace(ctx), s)
	}
	ctx, cancel := context.WithTimeout(ctx, plan.wait)
	defer cancel()
	w := execlog.NewWindow(time.Now(), plan.length)
	run, err := w.Put(ctx, s, plan.file.Jobs, 0)
	plan.file.LogWarnings(ctx, s, plan.options.Logger)
	if err != nil || plan.evidence == "" {
		return w.To, err
	}
	if err := evidence.WriteJobs(plan.evidence, run); err != nil {
		return w.To, err
	}
	plan.options.Logger.Info("jobs imported", slog.Int("jobs", len(run.Jobs)), slog.String("run", run.ID), slog.Time("from", w.From), slog.Time("to", w.To))
	return w.To, nil
}

// importGrace is how long an import at startup may continue after a signal, so that it does not stop halfway.
const importGrace = 2 * time.Second

// withGrace returns a context that ends importGrace after ctx.
func withGrace(ctx context.Context) context.Context {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(importGrace, cancel) })
	return late
}

// declareFile declares the jobs of --jobs-file at startup.
func (plan *podPlan) declareFile(ctx context.Context, s *core.Scheduler) error {
	if err := plan.ensureSet(ctx, s, plan.file); err != nil {
		return err
	}
	return plan.sync(ctx, s, plan.file, plan.syncOptions(plan.file))
}

// ensureSet chooses the set if file is the pod's first valid job file.
func (plan *podPlan) ensureSet(ctx context.Context, s *core.Scheduler, file *jobsync.File) error {
	if plan.set != "" {
		return nil
	}
	plan.file = file
	ctx, progressed, end := cmdutil.IdleTimeout(ctx, plan.wait)
	if err := end(plan.chooseSet(ctx, s, progressed)); err != nil {
		return fmt.Errorf("store the jobs: %w", err)
	}
	return nil
}

// chooseSet chooses the name under which the jobs are declared, which is normally the file's
// source. The source does not identify unnamed standard input, or an unnamed file whose path is
// shared with an unrelated file. Such jobs get a name derived from their IDs and are never deleted.
func (plan *podPlan) chooseSet(ctx context.Context, s *core.Scheduler, progressed func()) error {
	file := plan.file
	identified := file.Source != ""
	if file.Name == "" {
		removed, kept, err := file.RemovedJobs(ctx, s, progressed)
		if err != nil {
			return err
		}
		if len(removed) > 0 && kept == 0 {
			plan.options.Logger.Warn("jobs from a different jobs file with the same path were left unchanged; add a top-level \"name: TEXT\" to each file to distinguish them",
				slog.String("path", file.Source), slog.String("ids", output.Abbreviate(removed)))
			identified = false
		}
	}
	if identified {
		plan.set = file.Source
		return nil
	}
	ids := make([]string, len(file.Jobs))
	for i := range file.Jobs {
		ids[i] = file.Jobs[i].ID
	}
	plan.set, plan.prune = jobsource.Anonymous(ids), false
	return nil
}

func (plan *podPlan) syncOptions(file *jobsync.File) *core.SyncOptions {
	o := &core.SyncOptions{KeepRemoved: !plan.prune, Paused: file.Paused, Progress: file.Progress, Calendars: file.Calendars, Timeout: max(plan.wait, 0)}
	o.Report = func(r core.SyncResult, err error) {
		if err == nil || r.Jobs != nil {
			plan.problems.set(problemImport, err)
		}
		plan.logSync(file, o, &r, err)
	}
	return o
}

// sync declares the jobs of a file.
func (plan *podPlan) sync(ctx context.Context, s *core.Scheduler, file *jobsync.File, o *core.SyncOptions) error {
	if r, err := s.Sync(ctx, plan.set, file.Jobs, o); err != nil && r.Jobs == nil {
		plan.problems.set(problemImport, err)
		return fmt.Errorf("store the jobs: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, plan.wait)
	defer cancel()
	file.LogWarnings(ctx, s, plan.options.Logger)
	return nil
}

// logSync logs the result of an attempt to apply the file.
func (plan *podPlan) logSync(file *jobsync.File, o *core.SyncOptions, r *core.SyncResult, err error) {
	log := plan.options.Logger
	switch {
	case r.Superseded:
		log.Warn("the jobs file is not in effect, because another pod imported a newer version; this version is imported once no pod has had a newer one for a minute",
			slog.String("source", plan.set))
		return
	case r.Jobs == nil:
		log.Warn("cannot bring the jobs file into effect; retrying", slog.Any("error", err))
		return
	case r.Restored:
		log.Warn("the store was emptied or rolled back; the jobs file was imported again, but other jobs may be lost", slog.Int("jobs", len(r.Jobs)))
	}
	plan.logChanges(file, r.Jobs)
	count, ids := slog.Int("jobs", len(r.Removed)), slog.String("ids", output.Abbreviate(r.Removed))
	switch {
	case err != nil:
		log.Warn("jobs that were removed from the jobs file stay scheduled until every job in the file can be imported")
	case len(r.Removed) == 0:
	case !o.KeepRemoved:
		log.Info("deleted jobs that were removed from the jobs file", count, ids)
	case plan.prune:
		log.Warn("jobs were removed from the jobs file but are still scheduled, because a file that is written in place may be incomplete; to delete them, replace the file by renaming or restart the pod", count, ids)
	default:
		log.Warn("jobs were removed from the jobs file but are still scheduled; delete them with --prune or belfry job delete", count, ids)
	}
}

// logChanges logs the jobs that were rejected or changed, followed by the totals.
func (plan *podPlan) logChanges(file *jobsync.File, results []core.PutResult) {
	const maxLogged = 20 // maximum number of jobs to log individually
	log := plan.options.Logger
	count := map[jobfile.ChangeKind]int{}
	var paused []string
	for i := range results {
		r := &results[i]
		ch, err := file.ChangeOf(r)
		if err != nil {
			log.Error("cannot import job", slog.String("job", ch.ID), slog.Any("error", err))
			continue
		}
		count[ch.Kind]++
		if r.StaysPaused {
			paused = append(paused, ch.ID)
		}
		if ch.Kind == jobfile.Update && count[ch.Kind] <= maxLogged {
			log.Info("job updated from the jobs file", slog.String("job", ch.ID), slog.String("fields", strings.Join(ch.Fields, ", ")))
		}
	}
	if len(paused) > 0 {
		log.Info("jobs stay paused, because a file never resumes a job; use belfry job resume", slog.String("ids", output.Abbreviate(paused)))
	}
	log.Info("jobs imported", slog.Int("created", count[jobfile.Create]), slog.Int("changed", count[jobfile.Update]), slog.Int("same", count[jobfile.Same]))
}

// importJobsWithRetry calls importJobs once a second until it succeeds or --wait elapses. A
// reachable store can reject writes temporarily, for example while it waits for replicas.
func (plan *podPlan) importJobsWithRetry(ctx context.Context, s *core.Scheduler) (time.Time, error) {
	deadline := time.After(plan.wait)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for attempt := 1; ; attempt++ {
		last, err := plan.importJobs(ctx, s)
		if errors.Is(err, core.ErrMigrated) { // the pod may be needed to move the jobs back
			plan.options.Logger.Warn("the jobs file was not imported", slog.Any("error", err))
			plan.problems.set(problemImport, nil)
			return last, nil
		}
		if plan.survivesImport(ctx, s, err) {
			plan.options.Logger.Error(problemImport, slog.Any("error", err))
			return last, nil
		}
		refused := errors.Is(err, core.ErrInvalid) || errors.Is(err, core.ErrEpoch) || errors.Is(err, core.ErrFormat) || errors.Is(err, core.ErrConflict)
		if err == nil || refused || cmdutil.IsType[*cmdutil.UsageError](err) {
			return last, err
		}
		if attempt == 1 {
			plan.options.Logger.Warn("cannot import the jobs; retrying", slog.Duration("wait", plan.wait), slog.Any("error", err))
		}
		select {
		case <-ctx.Done():
			return last, err
		case <-deadline:
			return last, err
		case <-tick.C:
		}
	}
}
