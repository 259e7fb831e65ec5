package democmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/execlog"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	// demoLabel marks the demo's jobs, so that the demo never replaces any other job.
	demoLabel = "belfry/demo"

	// demoAbandoned is how long after its last fire time a demo job is considered abandoned.
	demoAbandoned = 30 * time.Second

	// finishTimeout is how long the pods may take to finish their runs after the last fire time. It
	// leaves time to recover the runs of a pod whose session has expired on a busy machine.
	finishTimeout = 30 * time.Second

	// finishPoll is the interval at which the demo checks whether its jobs have finished.
	finishPoll = 200 * time.Millisecond

	// maxWindows is how many windows the demo tries if each has passed before the jobs are stored.
	maxWindows = 3
)

// A demo runs several pods in one process.
type demo struct {
	plan                 *demoPlan
	names                []string
	pods                 []*core.Scheduler // the first pod creates the jobs
	stores               []core.Store      // one per pod, or a single shared store
	data                 string            // Raft data directory; empty for other backends
	writer               *evidence.Writer
	show                 display
	level                slog.LevelVar // level of the pods' log
	abort                func(error)   // stops the demo with an error
	interruptedAfterJobs bool          // the interrupt came after the jobs had finished
}

// An abortError is an internal failure that stopped the demo.
type abortError struct{ err error }

func (b *abortError) Error() string { return b.err.Error() }
func (b *abortError) Unwrap() error { return b.err }

// runPods runs the pods until the jobs have finished. It removes everything it created except the
// execution log.
func runPods(ctx context.Context, env *cmdutil.Env, plan *demoPlan) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	d := &demo{plan: plan, names: podNames(plan.pods), writer: evidence.NewWriter(plan.dir)}
	d.abort = func(err error) { cancel(&abortError{err}) }
	d.show = newDisplay(env, plan, d.names)
	defer d.show.close()
	defer context.AfterFunc(ctx, d.show.close)() // restore the terminal before a second interrupt kills the process
	defer func() { err = errors.Join(err, d.close()) }()
	if err := d.open(ctx, env); err != nil {
		return err
	}
	if err := d.run(ctx); err != nil {
		return err
	}
	d.show.keep()
	return nil
}

// withDisplay wraps h so that each execution is displayed.
func (d *demo) withDisplay(h core.Handler) core.Handler {
	return func(ctx context.Context, run core.Run) error {
		late := time.Since(run.Fire)
		err := h(ctx, run)
		d.show.recordRun(execution{pod: run.Pod, job: run.Job, trigger: run.String(), fire: run.Fire, late: late, err: err})
		return err
	}
}

func clockTime(t time.Time) string { return t.UTC().Format("15:04:05.000") }

// run starts the pods, runs the jobs and stops the pods.
func (d *demo) run(ctx context.Context) error {
	podCtx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, len(d.pods))
	for _, s := range d.pods {
		go func() { ended <- s.Run(podCtx) }()
	}
	var watching sync.WaitGroup
	if d.plan.embedded() {
		watching.Go(func() { d.watchCluster(podCtx) })
	}
	if d.plan.web != nil {
		d.show.message("dashboard: " + d.plan.web.SignInURL())
	}
	err := d.runJobs(ctx)
	if err == nil {
		d.waitForViewers(ctx)
	}
	stop()
	for range d.pods {
		err = errors.Join(err, <-ended)
	}
	watching.Wait()
	switch cause := context.Cause(ctx); {
	case cmdutil.IsType[*abortError](cause):
		return errors.Join(cause, err)
	case cause != nil && !d.interruptedAfterJobs:
		return errors.Join(errors.New("the demo was interrupted, so there is no report"), err)
	}
	return err
}

// runJobs waits for the pods to start, stores the jobs, waits for them to finish and deletes them.
func (d *demo) runJobs(ctx context.Context) error {
	if err := d.awaitPods(ctx); err != nil {
		return err
	}
	jobs := d.jobs()
	if err := d.checkFree(ctx, jobs); err != nil {
		return err
	}
	defer d.deleteJobs(ctx, jobs)
	w, run, err := d.storeJobs(ctx, jobs)
	if err != nil {
		return err
	}
	if err := evidence.WriteJobs(d.plan.dir, run); err != nil {
		return err
	}
	d.show.window(w)
	return d.awaitEnd(ctx, jobs, w)
}

// storeJobs stores the jobs, limited to a window that starts shortly. It chooses a new window if the
// machine or the backend has stalled for the whole window.
func (d *demo) storeJobs(ctx context.Context, jobs []core.Job) (execlog.Window, evidence.Run, error) {
	for attempt := 1; ; attempt++ {
		w := execlog.NewWindow(time.Now(), d.plan.length)
		run, err := w.Put(ctx, d.pods[0], jobs, len(d.pods))
		if attempt == maxWindows || !cmdutil.IsType[*execlog.MissedWindowError](err) {
			return w, run, err
		}
	}
}

func (d *demo) awaitPods(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.plan.wait)
	defer cancel()
	for i, s := range d.pods {
		if err := awaitSession(ctx, s); err != nil {
			return fmt.Errorf("start %s: %w", d.names[i], err)
		}
	}
	return nil
}

// awaitSession waits until the pod's session is open.
func awaitSession(ctx context.Context, s *core.Scheduler) error {
	for s.Session() == "" {
		if !ctxtime.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("the demo stopped before all of its pods had connected to the backend: %w", context.Cause(ctx))
		}
	}
	return nil
}

func (d *demo) jobs() []core.Job {
	jobs := make([]core.Job, d.plan.jobs)
	for i := range jobs {
		jobs[i] = core.Job{
			ID: fmt.Sprintf("job-%d", i), Handler: handlers.NameRecord, Queue: d.plan.queue,
			Schedule: core.Every(d.plan.every), Labels: map[string]string{demoLabel: "true"},
		}
	}
	return jobs
}

// checkFree returns an error if a job ID is in use, unless the job was left by an earlier demo.
func (d *demo) checkFree(ctx context.Context, jobs []core.Job) error {
	for i := range jobs {
		switch status, err := d.pods[0].Job(ctx, jobs[i].ID); {
		case errors.Is(err, core.ErrNotFound):
		case err != nil:
			return err
		case status.Labels[demoLabel] == "":
			return fmt.Errorf("the demo cannot create job %s: %w; the existing job does not belong to a demo, so run the demo on a separate backend", jobs[i].ID, core.ErrExists)
		case time.Since(status.NotAfter) < demoAbandoned:
			return fmt.Errorf("the demo cannot create job %s: %w; wait for the other demo on this backend to finish", jobs[i].ID, core.ErrExists)
		}
	}
	return nil
}

// awaitEnd waits until no job has a fire time or a run left, or until finishTimeout expires. A
// timeout is not an error, because the report lists the missing runs.
func (d *demo) awaitEnd(ctx context.Context, jobs []core.Job, w execlog.Window) error {
	if !ctxtime.Sleep(ctx, time.Until(w.To)) {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		sleepWhileRunning(ctx, finishTimeout)
	}()
	tick := time.NewTicker(finishPoll)
	defer tick.Stop()
	left := slices.Clone(jobs)
	for {
		left = slices.DeleteFunc(left, func(j core.Job) bool {
			status, err := d.pods[0].Job(ctx, j.ID)
			return err == nil && status.Finished
		})
		if len(left) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// sleepWhileRunning waits until this process has been running for d, or until ctx ends. It sleeps in
// short steps, so that a stall of the process counts as one step. The pods share the process and
// make no progress during a stall.
func sleepWhileRunning(ctx context.Context, d time.Duration) {
	for ; d > 0 && ctx.Err() == nil; d -= finishPoll {
		ctxtime.Sleep(ctx, finishPoll)
	}
}

// deleteJobs deletes the jobs, even after an interrupt. It does nothing if the store ends with the
// process.
func (d *demo) deleteJobs(ctx context.Context, jobs []core.Job) {
	if d.private() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.plan.wait)
	defer cancel()
	for i := range jobs {
		if err := d.pods[0].Delete(ctx, jobs[i].ID); err != nil {
			d.show.message(err.Error())
			return
		}
	}
}
