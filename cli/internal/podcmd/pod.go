package podcmd

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/execlog"
	"github.com/belfry-io/belfry/cli/internal/httpserver"
	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/cli/internal/notifycmd"
	"github.com/belfry-io/belfry/cli/internal/traceexport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/base/shutdown"
	"github.com/belfry-io/belfry/notify"
)

// New returns the "pod" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "pod",
		Usage: "run a pod (a scheduler instance that claims and runs jobs)",
		Description: `Start any number of pods on one backend. Pod names need not be unique, because each start opens a
new session. However, a cordon applies to all pods with the same name.

On SIGTERM, SIGINT or SIGHUP, the pod drains. The pod keeps claiming runs for up to three seconds
while the other pods take over its jobs, and waits 30 seconds for its running handlers. It waits
longer for runs that cannot be repeated, unless --drain sets a limit. With --drain, the whole shutdown
takes at most 10 seconds longer than that limit. The exit code is normally 0. It is 1 if the pod had
to cancel a handler or could not store the last outcomes. A second SIGTERM or SIGINT stops the pod
immediately.

A pod provides the exec, http and log handlers, and also the record handler with --evidence. Anyone
who can write to the backend can run programs on the pods through exec. Use --no-exec to disable
that handler, or --exec-allow to restrict the programs.

With --http, the pod also serves the dashboard, the HTTP API and metrics (see belfry serve --help).
With --notify-file, it sends a webhook or email when a job fails or recovers (see belfry notify test
--help).

With --archive, the pod keeps the whole output of each attempt, and all outcomes, in a directory or
an S3 bucket. Set BELFRY_ARCHIVE_ACCESS_KEY and BELFRY_ARCHIVE_SECRET_KEY for S3. A slow or
unavailable archive never fails a run.

With --jobs-file, the pod imports that file at startup. Jobs that already match the file are not
modified, so restarting is safe. Jobs that were removed from the file stay scheduled and are listed
in the log. --prune deletes them. During a rolling deploy, a pod with an older version of the file
changes nothing while a pod with a newer version is running. With --reload, the pod also imports the
file whenever it changes. An invalid file stops the first start of a cluster. A pod of an existing
cluster reports the file instead, and runs the stored jobs.

With --for, the pod runs for the given duration plus the --settle time, then drains and exits. If
--jobs-file is also set, the imported jobs fire only for that duration, starting two seconds after
startup. With --for, --jobs-file and --evidence together, the pod also writes the expected runs to
jobs.json for belfry analyze.

With --backend raft, the pods on one machine store the jobs themselves. The first pod bootstraps the
cluster and later pods join it. For a cluster on several machines, use a URL such as
raft://a:7000,b:7000,c:7000?dir=PATH.

  belfry pod --backend redis://localhost:6379/0
  belfry pod --backend raft --http :8080
  belfry pod --backend redis --queues mail,default --concurrency 32 --log-format json
  belfry pod --backend redis --jobs-file jobs.yaml --evidence /tmp/evidence --for 30s`,
		Flags:  slices.Concat(podFlags(), execFlags(), archiveFlags(), httpserver.Flags(""), []cli.Flag{notifycmd.FileFlag()}),
		Action: env.Action(runPod),
	}
}

// A podPlan holds the parsed flags of "belfry pod".
type podPlan struct {
	url      string
	wait     time.Duration
	options  core.Options
	handlers []string
	allow    []string // programs that exec may run; empty allows any
	inherit  []string // patterns of the variables that programs inherit; nil means all
	secrets  []string // variables and files that payloads may reference as secrets

	notifyVariables []string // the variables that --notify-file refers to

	evidence string
	archive  *podArchive        // nil without --archive
	web      *httpserver.Server // nil without --http
	notify   *notify.Config     // notification receivers; nil without --notify-file
	file     *jobsync.File      // jobs to import at startup; nil without --jobs-file, or until the file is valid
	watcher  *fileWatcher       // nil without --reload
	set      string             // name under which the file's jobs are declared; see chooseSet
	prune    bool
	length   time.Duration
	settle   time.Duration
	problems problemList
}

func runPod(env *cmdutil.Env, c *cli.Context) error {
	env.UseNonBlockingLog()
	plan, err := newPodPlan(env, c)
	if err != nil {
		return err
	}
	if plan.evidence != "" {
		if err := os.MkdirAll(plan.evidence, 0o755); err != nil { // other users must be able to read the execution log
			return cmdutil.Usagef("--evidence: %w; use a writable directory", err)
		}
	}
	log := plan.options.Logger
	exports := []export{{"HTTP server", plan.web.Close}}
	if drainLimit(c) == nil {
		c.Context = shutdown.Extendable(c.Context)
	}
	deadlines := shutdown.Watch(c.Context, cmp.Or(plan.options.Drain, shutdown.DefaultDrain))
	finishExports := sync.OnceFunc(func() { closeExports(deadlines(), log, exports...) })
	defer finishExports()
	if err := plan.checkFiles(c.Context, env); err != nil {
		return err
	}
	store, err := openStoreWithRetry(c.Context, env, plan.url, plan.wait, log)
	if err != nil {
		return err
	}
	plan.options.Name = cmp.Or(plan.options.Name, defaultName(store, plan.url))
	writer := evidence.NewWriter(plan.evidence)
	if plan.evidence != "" {
		plan.options.OnEvent = execlog.EventRecorder(writer, log)
	}
	plan.options.OnEvent = plan.web.WithMetrics(plan.options.OnEvent, log)
	plan.attachArchive()
	exports = append(exports, export{"traces", traceexport.Start(c.Context, env, &plan.options)})
	s, err := core.New(store, &plan.options)
	if err != nil {
		return errors.Join(err, store.Close())
	}
	env.OnPod(s)
	s.Internals().PortablePayloads = true
	admin.New(s).ReportProblems(plan.problems.texts)
	registerHandlers(env, s, plan, writer, c.Done())
	if err := plan.registerNotifier(store, s); err != nil {
		return errors.Join(err, store.Close())
	}
	log.Info("pod starting", slog.String("pod", plan.options.Name), slog.String("backend", backend.Redact(plan.url)),
		slog.Any("handlers", plan.handlers), slog.Any("queues", plan.options.Queues))
	stopDrainLog := logDrain(c.Context, log, plan.options.Name, drainLimit(c))
	exports = append(exports, export{"archive", plan.startArchive(c.Context, env, s, store)})
	plan.web.StartForPod(s, store, log)
	err = plan.serve(c.Context, s)
	finishExports()
	stopDrainLog()
	log.Info("pod stopped", slog.String("pod", plan.options.Name))
	deadlines().LimitClose(store)
	err = errors.Join(err, writer.Close(), store.Close())
	deadlines().Extend() // a Raft member may have waited for the runs of other pods
	env.FlushLogBy(deadlines().Log)
	return err
}

// serve imports the jobs and runs the pod until ctx ends or --for and --settle have elapsed.
func (plan *podPlan) serve(ctx context.Context, s *core.Scheduler) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	end := time.Now().Add(plan.length + plan.settle)
	if plan.file != nil {
		last, err := plan.importJobsWithRetry(ctx, s)
		if err != nil {
			return err
		}
		if !last.IsZero() {
			end = last.Add(plan.settle)
		}
	}
	if plan.length > 0 {
		ctx, cancel = context.WithDeadline(ctx, end)
		defer cancel()
	}
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { plan.reloadOnChange(ctx, s) })
	background.Go(func() { plan.ensureNotifyJob(ctx, s) })
	err := s.Run(ctx)
	cancel()
	return err
}
