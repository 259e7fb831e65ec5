package taskcmd

import (
	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// New returns the "task" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "task",
		Usage: "enqueue, list, wait for and change one-off tasks",
		Description: `A task calls a handler once, now or at a given time. A task's full ID has the form HANDLER~ID. The
commands "job get", "job logs", "job delete", "runs" and "why" accept that ID too.`,
		Subcommands: []*cli.Command{
			enqueueCommand(env), listCommand(env), waitCommand(env), retryCommand(env), rescheduleCommand(env), cancelCommand(env), deleteCommand(env),
		},
	}
}
