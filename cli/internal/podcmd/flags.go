package podcmd

import (
	"errors"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/httpserver"
	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/core"
)

// Environment variables that provide the defaults for --name and --label.
const (
	envPodName = "BELFRY_POD_NAME"
	envLabels  = "BELFRY_POD_LABELS"
)

// Values of --on-rollback.
const (
	RollbackStop  = "stop"
	RollbackAdopt = "adopt"
)

// defaultSettle is how long a pod keeps running after --for, to finish late runs and take over from
// other pods.
const defaultSettle = 3 * time.Second

func podFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "name", Usage: "`NAME` to display for this pod; the default is the host name, followed by the port if you use \"--backend raft\" [$" + envPodName + "]"},
		&cli.StringFlag{Name: "jobs-file", Usage: "job `FILE` to import at startup, or \"-\" for standard input"},
		&cli.BoolFlag{Name: "prune", Usage: "delete previously imported jobs that have been removed from the job file; to preview the deletions, run \"belfry job import --prune --dry-run\""},
		&cli.BoolFlag{Name: "reload", Usage: "import --jobs-file again whenever the file changes, including a file in a Kubernetes ConfigMap volume"},
		&cli.StringFlag{Name: "evidence", Usage: "enable the \"record\" handler, which writes an execution log to `DIR`; check the log with \"belfry analyze\""},
		&cli.DurationFlag{Name: "for", Usage: "run for `DURATION`, then exit after the grace period set by --settle; by default, the pod runs until it receives a signal"},
		&cli.DurationFlag{Name: "settle", Value: defaultSettle, Usage: "`DURATION` of the grace period in which late runs can finish after the \"--for\" time limit expires"},
		&cli.IntFlag{Name: "concurrency", Value: 256, Usage: "maximum `NUMBER` of handlers that run concurrently, apart from those that receive notifications (range: 1 to 100000)"},
		&cli.StringFlag{Name: "queues", Value: core.DefaultQueue, Usage: "comma-separated `LIST` of queues whose jobs this pod runs"},
		&cli.StringFlag{Name: "queue-weights", Usage: "`LIST` such as mail=3,reports=1 that divides the workers between the queues with waiting tasks; a weight is 1 (the default) to 1000"},
		&cli.StringFlag{Name: "queue-limits", Usage: "`LIST` such as reports=4 of the most workers that a queue's tasks can use on this pod"},
		&cli.StringFlag{Name: "queue-max-waits", Usage: "`LIST` such as mail=5m of how long a queue's tasks may wait for a worker before that is a severe problem"},
		&cli.IntFlag{Name: "reserved-workers", Usage: "`NUMBER` of workers that tasks cannot use, so that long tasks do not delay recurring jobs"},
		&cli.StringSliceFlag{Name: "label", Usage: "add the label `KEY=VALUE` to this pod, so that jobs created with \"--every-pod\" can select the pod by label; may be repeated [$" + envLabels + "]"},
		&cli.StringFlag{Name: "handlers", Usage: "comma-separated `LIST` of handlers to enable (exec, http, log, record); by default, all are enabled, but \"record\" requires --evidence"},
		&cli.DurationFlag{Name: "session-ttl", Value: 10 * time.Second, Usage: "if this pod sends no heartbeat for `DURATION`, other pods take over its runs (range: 1s to 10m)"},
		&cli.DurationFlag{Name: "drain", Usage: "maximum `DURATION` to wait for running handlers at shutdown before cancelling them; 0 or less cancels them immediately; by default, the pod waits 30s, and longer for runs that cannot be repeated"},
		&cli.StringFlag{Name: "on-rollback", Value: RollbackStop, Usage: "`ACTION` to take if the store was emptied or rolled back: \"stop\" (pause scheduling until you run \"belfry adopt\") or \"adopt\" (accept the store's current data and resume all pods automatically)"},
		&cli.BoolFlag{Name: "standby", Usage: "prepare a new backend for \"belfry migrate\" or \"belfry restore\": jobs that are stored in the meantime do not run until then; has no effect on a backend that has jobs"},
		&cli.StringFlag{Name: "log-level", Value: "info", Usage: "minimum `LEVEL` to log: debug, info, warn or error"},
		&cli.StringFlag{Name: "log-format", Value: "text", Usage: "`FORMAT` of the log on standard error: text or json"},
		&cli.StringFlag{Name: cmdutil.FlagBackend, Usage: "`URL` of the backend, such as redis://host:6379/0, etcd://host:2379 or raft://a:7000,b:7000 [$" + cmdutil.EnvBackend + "]"},
		&cli.DurationFlag{Name: cmdutil.FlagWait, Value: 30 * time.Second, Usage: "maximum `DURATION` to wait for the backend at startup"},
	}
}

// newPodPlan parses and validates the flags. It leaves the errors of files to checkFiles.
func newPodPlan(env *cmdutil.Env, c *cli.Context) (*podPlan, error) {
	log, err := env.NewLogger(c.String("log-level"), c.String("log-format"))
	if err != nil {
		return nil, err
	}
	plan := &podPlan{
		prune: c.Bool("prune"), wait: c.Duration(cmdutil.FlagWait), evidence: c.String("evidence"), length: c.Duration("for"), settle: c.Duration("settle"),
		options: core.Options{
			Name: env.Setting(c, "name", envPodName), Version: env.Version, Concurrency: c.Int("concurrency"), Queues: cmdutil.ParseList(c.String("queues")),
			SessionTTL: c.Duration("session-ttl"), Drain: drainTimeout(c), Adopt: c.String("on-rollback") == RollbackAdopt, Standby: c.Bool("standby"), Logger: log,
		},
	}
	if plan.options.Labels, err = podLabels(env, c); err != nil {
		return nil, err
	}
	if plan.url, err = env.BackendURL(c); err != nil {
		return nil, err
	}
	if err := plan.check(c); err != nil {
		return nil, err
	}
	if err := plan.shareWorkers(c); err != nil {
		return nil, err
	}
	if plan.handlers, err = chooseHandlers(c.String("handlers"), plan.evidence); err != nil {
		return nil, err
	}
	if err := plan.allowSecrets(c); err != nil {
		return nil, err
	}
	if err := plan.restrictExec(c); err != nil {
		return nil, err
	}
	plan.problems.set(problemJobsFile, plan.readFile(env, c))
	if err := errors.Join(plan.readNotify(env, c), plan.openArchive(env, c)); err != nil {
		return nil, err
	}
	plan.web, err = httpserver.Listen(env, c) // last, so that no error path leaks the listener
	if cmdutil.IsType[*httpserver.FileError](err) {
		plan.problems.set(problemHTTP, err)
		return plan, nil
	}
	return plan, err
}

// readFile reads --jobs-file if it is set.
func (plan *podPlan) readFile(env *cmdutil.Env, c *cli.Context) (err error) {
	if c.String("jobs-file") == "" {
		return nil
	}
	if c.Bool("reload") {
		if plan.watcher, err = newFileWatcher(env, c.String("jobs-file")); err != nil {
			return err
		}
	}
	plan.file, err = plan.readJobs(env, c.String("jobs-file"))
	return err
}

// readJobs reads a job file, which must not be empty.
func (plan *podPlan) readJobs(env *cmdutil.Env, name string) (*jobsync.File, error) {
	file, err := jobsync.Read(env, name)
	if err != nil {
		return nil, err
	}
	if len(file.Jobs) == 0 {
		return nil, cmdutil.Usagef("--jobs-file: there are no jobs in %s; add one, or use belfry job delete to delete the last job", name)
	}
	return file, nil
}

func (plan *podPlan) check(c *cli.Context) error {
	if r := c.String("on-rollback"); r != RollbackStop && r != RollbackAdopt {
		return cmdutil.Usagef("--on-rollback: unknown action %q; use stop or adopt", r)
	}
	if n := plan.options.Concurrency; n < 1 || n > 100_000 {
		return cmdutil.Usagef("--concurrency: %d is out of range; use 1 to 100000", n)
	}
	if t := plan.options.SessionTTL; t < time.Second || t > 10*time.Minute {
		return cmdutil.Usagef("--session-ttl: %v is out of range; use 1s to 10m", t)
	}
	if len(plan.options.Queues) == 0 {
		return cmdutil.Usagef("--queues is empty; list at least one queue, or omit the flag to use the %q queue", core.DefaultQueue)
	}
	if plan.length < 0 || plan.settle < 0 || c.IsSet("for") && plan.length < time.Second {
		return cmdutil.Usagef("--for must be at least 1s, and --settle must not be negative")
	}
	if c.IsSet("settle") && !c.IsSet("for") {
		return cmdutil.Usagef("--settle requires --for; add \"--for DURATION\", or remove --settle")
	}
	switch file := c.String("jobs-file"); {
	case c.Bool("prune") && file == "":
		return cmdutil.Usagef("--prune requires a job file; add \"--jobs-file FILE\"")
	case c.Bool("prune") && file == "-":
		return cmdutil.Usagef("--prune cannot be used when the jobs come from standard input; pass a file name to --jobs-file")
	case c.Bool("prune") && c.IsSet("for"):
		return cmdutil.Usagef("--prune cannot be combined with --for; remove one of them")
	case c.Bool("reload") && (file == "" || file == "-"):
		return cmdutil.Usagef("--reload requires the name of a job file; add \"--jobs-file FILE\"")
	case c.Bool("reload") && c.IsSet("for"):
		return cmdutil.Usagef("--reload cannot be combined with --for; remove one of them")
	}
	return nil
}

// drainLimit returns --drain, or nil if it is not set.
func drainLimit(c *cli.Context) *time.Duration {
	if !c.IsSet("drain") {
		return nil
	}
	return new(c.Duration("drain"))
}

// drainTimeout returns --drain as a value for [core.Options], in which 0 selects the default.
func drainTimeout(c *cli.Context) time.Duration {
	if c.IsSet("drain") && c.Duration("drain") == 0 {
		return -1
	}
	return c.Duration("drain")
}

// podLabels returns the labels from --label, or else from the environment.
func podLabels(env *cmdutil.Env, c *cli.Context) (map[string]string, error) {
	text, ok := env.LookupEnv(envLabels)
	if c.IsSet("label") || !ok {
		return cmdutil.ParseLabels(c.StringSlice("label"))
	}
	labels, err := cmdutil.ParseLabels(cmdutil.ParseList(text))
	if err != nil {
		return nil, cmdutil.Usagef("%s: %q is not a list of KEY=VALUE pairs; use a value such as disk=ssd,zone=a", envLabels, text)
	}
	return labels, nil
}
