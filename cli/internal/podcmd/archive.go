package podcmd

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/base/textutil"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// Environment variables that provide the defaults for the archive's flags.
const (
	envMaxAge  = cmdutil.EnvArchive + "_MAX_AGE"
	envMaxSize = cmdutil.EnvArchive + "_MAX_SIZE"
	envSpool   = cmdutil.EnvArchive + "_SPOOL"
	envURL     = "BELFRY_HTTP_URL"
)

// archiveDrain is how long a stopping pod waits for its last uploads.
const archiveDrain = 10 * time.Second

// A podArchive is the archive to which a pod writes.
type podArchive struct {
	*archive.Writer // set by attachArchive

	target  *archive.Archive
	options *archive.WriterOptions
}

func archiveFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: cmdutil.FlagArchive, Usage: "keep whole logs and all outcomes at `LOCATION`: a directory, or s3://bucket/prefix with the optional parameters endpoint and region [$" + cmdutil.EnvArchive + "]"},
		&cli.StringFlag{Name: "archive-max-age", Value: "90d", Usage: "delete archived data after `DURATION` [$" + envMaxAge + "]"},
		&cli.StringFlag{Name: "archive-max-size", Value: "10GB", Usage: "delete the oldest archived data if the archive uses more disk or bucket space than `SIZE` [$" + envMaxSize + "]"},
		&cli.StringFlag{Name: "archive-spool", Usage: "`DIR` for up to 1 GiB of output that waits for the archive; the default is the temporary directory [$" + envSpool + "]"},
		&cli.StringFlag{Name: "http-url", Usage: "`URL` of this machine's dashboard, to which other machines link for the logs in its archive directory; by default, it is derived from --http if that is not a loopback address and requires a token [$" + envURL + "]"},
	}
}

// openArchive parses the archive's flags. It does not access the archive, because an unavailable
// archive must not keep the pod from running jobs.
func (plan *podPlan) openArchive(env *cmdutil.Env, c *cli.Context) error {
	a, err := env.OpenArchive(c)
	if err != nil {
		return err
	}
	if a == nil {
		if c.IsSet("archive-max-age") || c.IsSet("archive-max-size") || c.IsSet("archive-spool") {
			return cmdutil.Usagef("--archive-max-age, --archive-max-size and --archive-spool require an archive; add \"--archive DIR\"")
		}
		if c.IsSet("http-url") {
			return cmdutil.Usagef("--http-url is used only for links to archived logs; add \"--archive DIR\"")
		}
		return nil
	}
	o := &archive.WriterOptions{SpoolDir: env.Setting(c, "archive-spool", envSpool), Logger: plan.options.Logger}
	age := env.Setting(c, "archive-max-age", envMaxAge)
	o.MaxAge, _ = timetext.Duration(age)
	if o.MaxAge < time.Minute {
		return cmdutil.Usagef("--archive-max-age: %q is not a duration of at least 1m; use a value such as 90d", age)
	}
	size := env.Setting(c, "archive-max-size", envMaxSize)
	o.MaxSize = textutil.ParseSize(size)
	if o.MaxSize < 1e6 {
		return cmdutil.Usagef("--archive-max-size: %q is not a size of at least 1MB; use a value such as 500MB or 10GiB", size)
	}
	o.Dashboard = env.Setting(c, "http-url", envURL)
	if err := archive.CheckDashboard(o.Dashboard); o.Dashboard != "" && err != nil {
		return cmdutil.Usagef("--http-url: %w", err)
	}
	plan.archive = &podArchive{target: a, options: o}
	return nil
}

// attachArchive creates the archive's writer, which needs the address of the HTTP listener.
func (plan *podPlan) attachArchive() {
	a := plan.archive
	if a == nil {
		return
	}
	hostname, _ := os.Hostname() // without a name, no address is derived from it
	a.options.Dashboard = cmp.Or(a.options.Dashboard, plan.web.PublicURL(hostname))
	a.Writer = archive.NewWriter(a.target, a.options)
	a.Attach(&plan.options)
}

// startArchive starts the uploads, and gives the dashboard access to the archives of all pods. The
// caller must call stop after the pod has stopped.
func (plan *podPlan) startArchive(ctx context.Context, env *cmdutil.Env, s *core.Scheduler, store core.Store) (stop func()) {
	plan.web.SetArchive(archive.NewFinder(store, env.ArchiveOptions()))
	if plan.archive == nil {
		return func() {}
	}
	admin.New(s).ArchiveAudit(plan.archive.KeepAudit)
	plan.archive.Start(ctx, s, store)
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), archiveDrain)
		defer cancel()
		if err := plan.archive.Close(ctx); err != nil {
			plan.options.Logger.Warn("the archive is incomplete", slog.Any("error", err))
		}
	}
}
