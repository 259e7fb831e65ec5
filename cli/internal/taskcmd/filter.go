package taskcmd

import (
	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// filterNames returns the names of [filterFlags].
func filterNames() []string { return []string{"queue", "handler", "id-prefix", "group", "state"} }

// anyFilter names the same flags in help and messages.
const anyFilter = "--queue, --handler, --id-prefix, --group or --state"

// allStates lists the names of [core.TaskState] for help.
const allStates = "ready, waiting, running, scheduled, retrying, failed, paused or finished"

// filterFlags returns the flags that select tasks. The argument states lists the values of --state.
func filterFlags(states string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "queue", Usage: "select only tasks in the `QUEUE`"},
		&cli.StringFlag{Name: "handler", Usage: "select only tasks that were enqueued for the handler `NAME`"},
		&cli.StringFlag{Name: "id-prefix", Usage: "select only tasks whose own ID, the part after HANDLER~, starts with `PREFIX`"},
		&cli.StringFlag{Name: "group", Usage: "select only tasks in the concurrency group `NAME`"},
		&cli.StringFlag{Name: "state", Usage: "select only tasks in the `STATE`: " + states},
	}
}

// filterOf returns the tasks that the flags select. It refuses the empty value of an unset shell
// variable, which would select far more tasks than intended.
func filterOf(c *cli.Context) (core.TaskFilter, error) {
	f := core.TaskFilter{Queue: c.String("queue"), Handler: c.String("handler"), IDPrefix: c.String("id-prefix"), Group: c.String("group")}
	for _, name := range filterNames() {
		if c.IsSet(name) && c.String(name) == "" {
			return f, cmdutil.Usagef("--%s is empty; give a value, or omit the flag", name)
		}
	}
	if err := cmdutil.SetText(c, "state", &f.State); err != nil || !c.Bool("failed") {
		return f, err
	}
	if f.State != 0 && f.State != core.TaskFailed {
		return f, cmdutil.Usagef("--failed cannot be combined with --state %v; remove one of them", f.State)
	}
	f.State = core.TaskFailed
	return f, nil
}
