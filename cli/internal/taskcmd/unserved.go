package taskcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// maxUnservedWarnings is the number of handlers and queues about which a command warns.
const maxUnservedWarnings = 10

// unservedWarnings collects one warning for each handler or queue that has received tasks although
// no live pod serves it.
type unservedWarnings struct {
	command *cli.Context
	client  client.Client

	check   *cmdutil.UnservedCheck // nil until a task has been stored
	checked map[destination]bool
	reasons []string // at most one more than maxUnservedWarnings
}

// A destination is the queue and the handler of a task.
type destination struct{ queue, handler string }

func newUnservedWarnings(c *cli.Context, s client.Client) *unservedWarnings {
	return &unservedWarnings{command: c, client: s, checked: map[destination]bool{}}
}

// add checks a stored task, if it is the first with its queue and handler.
func (u *unservedWarnings) add(ctx context.Context, task *core.Task) {
	to := destination{queue: cmp.Or(task.Queue, core.DefaultQueue), handler: task.Handler}
	if u.checked[to] || len(u.reasons) > maxUnservedWarnings {
		return
	}
	u.checked[to] = true
	if u.check == nil {
		u.check = cmdutil.NewUnservedCheck(ctx, u.command, u.client)
	}
	job := task.Job()
	if reason := u.check.Reason(&job); reason != "" && !slices.Contains(u.reasons, reason) {
		u.reasons = append(u.reasons, reason)
	}
}

func (u *unservedWarnings) print(w io.Writer) {
	for i, reason := range u.reasons {
		if i == maxUnservedWarnings {
			reason = "more handlers or queues have no live pod; belfry queues lists them when their tasks are due"
		}
		fmt.Fprintln(w, "warning:", explain.Printable(reason))
	}
}
