package democmd

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/execlog"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// viewerGracePeriod is how long the demo keeps running after the last dashboard viewer disconnects.
// Browsers close the event stream of a background tab, so the viewer may return.
const viewerGracePeriod = time.Minute

// registerDashboardHandlers lets a pod run jobs that are added in the dashboard, if the store is
// private to the demo. It omits the exec handler, because the dashboard is on by default and any
// local user could run programs through it.
func (d *demo) registerDashboardHandlers(s *core.Scheduler, version string) {
	if d.private() {
		s.Handle(handlers.NameHTTP, (&handlers.HTTP{Client: &http.Client{}, Version: version}).Run)
		s.Handle(handlers.NameLog, handlers.Log)
	}
}

// private reports whether the store is used only by this demo.
func (d *demo) private() bool { return d.plan.embedded() || cmdutil.IsMemory(d.plan.url) }

// queues returns the queues that the pods serve. With a private store they include the default
// queue, for jobs added in the dashboard.
func (d *demo) queues() []string {
	if d.private() {
		return []string{d.plan.queue, core.DefaultQueue}
	}
	return []string{d.plan.queue}
}

// eventRecorder records the events of the demo's own jobs in the execution log. Events of jobs
// added in the dashboard are only logged, so they do not affect the report.
func (d *demo) eventRecorder(log *slog.Logger) func(core.Event) {
	write := execlog.EventRecorder(d.writer, log)
	return func(ev core.Event) {
		if ev.Handler == "" || ev.Handler == handlers.NameRecord {
			write(ev)
			return
		}
		ev.Log(log)
	}
}

// waitForViewers keeps the pods running while the dashboard is open. An interrupt during this wait
// counts as a normal exit.
func (d *demo) waitForViewers(ctx context.Context) {
	w := d.plan.web
	if ctx.Err() != nil || !w.HasViewers(viewerGracePeriod) {
		return
	}
	d.show.message("the demo's jobs have finished; the pods keep running while the dashboard is open; press Ctrl-C to see the report")
	for w.HasViewers(viewerGracePeriod) {
		if !ctxtime.Sleep(ctx, time.Second) {
			d.interruptedAfterJobs = true
			return
		}
	}
}
