package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/adoptcmd"
	"github.com/belfry-io/belfry/cli/internal/analyzecmd"
	"github.com/belfry-io/belfry/cli/internal/archivecmd"
	"github.com/belfry-io/belfry/cli/internal/auditcmd"
	"github.com/belfry-io/belfry/cli/internal/benchcmd"
	"github.com/belfry-io/belfry/cli/internal/calendarcmd"
	"github.com/belfry-io/belfry/cli/internal/cmdline"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/democmd"
	"github.com/belfry-io/belfry/cli/internal/doctorcmd"
	"github.com/belfry-io/belfry/cli/internal/groupscmd"
	"github.com/belfry-io/belfry/cli/internal/healthcmd"
	"github.com/belfry-io/belfry/cli/internal/importcmd"
	"github.com/belfry-io/belfry/cli/internal/jobcmd"
	"github.com/belfry-io/belfry/cli/internal/lockscmd"
	"github.com/belfry-io/belfry/cli/internal/maintenancecmd"
	"github.com/belfry-io/belfry/cli/internal/nextcmd"
	"github.com/belfry-io/belfry/cli/internal/notifycmd"
	"github.com/belfry-io/belfry/cli/internal/podcmd"
	"github.com/belfry-io/belfry/cli/internal/podscmd"
	"github.com/belfry-io/belfry/cli/internal/queuescmd"
	"github.com/belfry-io/belfry/cli/internal/raftcmd"
	"github.com/belfry-io/belfry/cli/internal/runscmd"
	"github.com/belfry-io/belfry/cli/internal/servecmd"
	"github.com/belfry-io/belfry/cli/internal/taskcmd"
	"github.com/belfry-io/belfry/cli/internal/tokencmd"
	"github.com/belfry-io/belfry/cli/internal/transfercmd"
	"github.com/belfry-io/belfry/cli/internal/upgradecmd"
)

func newApp(env *cmdutil.Env) *cli.App {
	app := &cli.App{
		Name:        "belfry",
		Usage:       "a distributed job scheduler",
		UsageText:   "belfry COMMAND [flags] [arguments]",
		Description: rootHelp,
		HideVersion: true,
		Reader:      env.Stdin,
		Writer:      env.Stdout,
		ErrWriter:   env.Stderr,
		Commands: []*cli.Command{
			democmd.New(env),
			podcmd.New(env),
			servecmd.New(env),
			jobcmd.New(env),
			taskcmd.New(env),
			queuescmd.New(env),
			groupscmd.New(env),
			runscmd.New(env),
			runscmd.NewWhy(env),
			podscmd.New(env),
			lockscmd.New(env),
			doctorcmd.New(env),
			auditcmd.New(env),
			archivecmd.New(env),
			maintenancecmd.New(env),
			tokencmd.New(env),
			upgradecmd.New(env),
			adoptcmd.New(env),
			transfercmd.NewBackup(env),
			transfercmd.NewRestore(env),
			transfercmd.NewMigrate(env),
			notifycmd.New(env),
			calendarcmd.New(env),
			raftcmd.New(env),
			analyzecmd.New(env),
			benchcmd.New(env),
			nextcmd.New(env),
			importcmd.New(env),
			healthcmd.New(env),
			completionCommand(env),
			manCommand(env),
			versionCommand(env),
			benchcmd.NewHost(env),
		},
		HideHelpCommand:           true,
		DisableSliceFlagSeparator: true,
		CustomAppHelpTemplate:     cmdline.HelpTemplate,
		ExitErrHandler:            func(*cli.Context, error) {}, // Main decides on the exit code
	}
	cmdline.ConfigureCommands(app.Commands)
	markReadOnly("", app.Commands)
	return app
}

const rootHelp = `Pods are scheduler instances that share a backend. Exactly one pod claims each scheduled run. If a
pod fails, the others take over its jobs.

Try it, with nothing to install:  belfry demo
Start one or more pods:           belfry pod --backend raft
Add a job:                        belfry job add hello --every 5s --handler log --backend raft
Check the job and its runs:       belfry job get hello --backend raft

--backend URL (or BELFRY_BACKEND) selects the backend, and --output selects table, json or yaml.
Both flags may appear before or after the command name.

Exit codes:
  0    success
  1    the operation failed, the backend rejected it, or a check found violations
  2    the command line or an input is invalid
  3    the backend was unreachable or timed out
  130  interrupted by a signal`
