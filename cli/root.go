package cli

import (
	"slices"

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
		Name:                      "belfry",
		Usage:                     "a distributed job scheduler",
		UsageText:                 "belfry COMMAND [flags] [arguments]",
		Description:               rootHelp,
		HideVersion:               true,
		Reader:                    env.Stdin,
		Writer:                    env.Stdout,
		ErrWriter:                 env.Stderr,
		Commands:                  rootCommands(env),
		HideHelpCommand:           true,
		DisableSliceFlagSeparator: true,
		CustomAppHelpTemplate:     cmdline.HelpTemplate,
		ExitErrHandler:            func(*cli.Context, error) {}, // Main decides on the exit code
	}
	cmdline.ConfigureCommands(app.Commands)
	markReadOnly("", app.Commands)
	return app
}

// rootCommands returns the commands in the order of the help: grouped by purpose, with the everyday
// ones first.
func rootCommands(env *cmdutil.Env) []*cli.Command {
	return slices.Concat(
		category("Run belfry",
			podcmd.New(env),
			servecmd.New(env),
			democmd.New(env),
		),
		category("Manage jobs and tasks",
			jobcmd.New(env),
			taskcmd.New(env),
			nextcmd.New(env),
			calendarcmd.New(env),
			importcmd.New(env),
		),
		category("See what is happening",
			runscmd.New(env),
			runscmd.NewWhy(env),
			doctorcmd.New(env),
			queuescmd.New(env),
			groupscmd.New(env),
			podscmd.New(env),
			lockscmd.New(env),
			auditcmd.New(env),
		),
		category("Administer the cluster",
			maintenancecmd.New(env),
			notifycmd.New(env),
			tokencmd.New(env),
			archivecmd.New(env),
			raftcmd.New(env),
			upgradecmd.New(env),
		),
		category("Back up and recover",
			transfercmd.NewBackup(env),
			transfercmd.NewRestore(env),
			transfercmd.NewMigrate(env),
			adoptcmd.New(env),
		),
		category("Test and measure",
			benchcmd.New(env),
			analyzecmd.New(env),
			healthcmd.New(env),
			benchcmd.NewHost(env),
		),
		category("Other commands",
			completionCommand(env),
			manCommand(env),
			versionCommand(env),
		),
	)
}

// category puts commands under a heading in the help.
func category(heading string, commands ...*cli.Command) []*cli.Command {
	for _, c := range commands {
		c.Category = heading
	}
	return commands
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
  4    a run that the command waited for did not succeed
  5    a run that the command waited for outlasted --for
  70   a Raft member stopped because its disk failed or its log has an unknown format
  130  interrupted by a signal`
