package lockscmd

import (
	"context"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
)

// New returns the "locks" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "locks",
		Usage: "list the named locks that are held",
		Description: `Go programs acquire named locks with Scheduler.Lock. A lock whose holder has died is free and is not
listed. TOKEN is a fencing token that increases with each new holder, so a resource can reject
writes from an earlier holder.

  belfry locks
  belfry locks --output json`,
		Flags: cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			locks, err := s.Locks(ctx)
			if err != nil {
				return err
			}
			if locks == nil {
				locks = []admin.LockInfo{} // encode an empty list as [] and not as null
			}
			return env.Print(c, locks, func(w io.Writer) {
				output.Row(w, "NAME", "POD", "SESSION", "SINCE", "TOKEN")
				for _, l := range locks {
					output.Row(w, l.Name, l.Pod, l.Session, explain.UTC(l.Since), l.Token)
				}
			})
		}),
	}
}
