package jobcmd

import (
	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/auditcmd"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// New returns the "job" command.
func New(env *cmdutil.Env) *cli.Command {
	definition := definitionFlags() // add and update share the flags, because their help is costly to render
	return &cli.Command{
		Name:  "job",
		Usage: "create, inspect and manage jobs",
		Description: `A job is identified by its ID. Each job has a definition, which you write, and a state, which belfry
maintains. The state includes the next fire time, the counters and whether the job is paused.
Changing the definition keeps the state.`,
		Subcommands: []*cli.Command{
			addCommand(env, definition), updateCommand(env, definition), getCommand(env), listCommand(env), deleteCommand(env),
			pauseCommand(env), resumeCommand(env), skipCommand(env), unskipCommand(env),
			runCommand(env), logsCommand(env), backfillCommand(env), cancelCommand(env), checkCommand(env), importCommand(env), exportCommand(env),
			auditcmd.NewHistory(env), auditcmd.NewRollback(env),
		},
	}
}
