package groupscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
)

// New returns the "groups" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "groups",
		Usage:     "list the groups with the most waiting tasks, and throttle or hold them",
		UsageText: "belfry groups [COMMAND] [flags]",
		Description: `Groups with an override are listed too. A count that starts with "~" is an estimate, and one that
ends in "+" is a lower bound.

- OLDEST: how long the oldest waiting task has been due.
- LIMIT, RATE: the tasks' own settings, which the OVERRIDES replace.

Below the table, the command names the task that blocks each ordered group.

  belfry groups
  belfry groups --queue mail --prefix tenant/ --limit 50
  belfry groups --name acme --output json`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.StringFlag{Name: "name", Usage: "show only the group `NAME`, even if it has no tasks"},
			&cli.StringFlag{Name: "prefix", Usage: "list only the groups whose names start with `TEXT`"},
			&cli.StringFlag{Name: "queue", Usage: "count only the tasks that wait in the queue `NAME`"},
			&cli.IntFlag{Name: "limit", Value: 20, Usage: "`NUMBER` of groups to list (range: 1 to 200)"},
		),
		Before:      rejectFlagsBeforeSubcommand,
		Action:      env.Action(run),
		Subcommands: []*cli.Command{setCommand(env), clearCommand(env)},
	}
}

// rejectFlagsBeforeSubcommand refuses a line such as "groups --queue mail clear acme", whose flags
// the subcommand would not see.
func rejectFlagsBeforeSubcommand(c *cli.Context) error {
	if c.NumFlags() > 0 && c.Command.Command(c.Args().First()) != nil {
		return cmdutil.Usagef("the flags of the list do not apply to %q; write its own flags after the subcommand", c.Args().First())
	}
	return nil
}

func run(env *cmdutil.Env, c *cli.Context) error {
	q := admin.GroupQuery{Name: c.String("name"), Prefix: c.String("prefix"), Queue: c.String("queue"), Limit: c.Int("limit")}
	if q.Limit == 0 {
		return cmdutil.Usagef("--limit: 0 is out of range; use 1 to 200")
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		list, err := s.Groups(ctx, q)
		if err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		now, err := s.Now(ctx)
		if err != nil {
			return err
		}
		return env.Print(c, list, func(w io.Writer) { writeTable(w, list, now) })
	})
}

func writeTable(w io.Writer, list admin.GroupRanking, now time.Time) {
	if len(list.Groups) == 0 {
		fmt.Fprintln(w, "found no group with waiting tasks or an override")
	} else {
		output.Row(w, "GROUP", "QUEUES", "WAITING", "RUNNING", "OLDEST", "LIMIT", "RATE", "OVERRIDES")
	}
	var notes []string
	for i := range list.Groups {
		g := &list.Groups[i]
		writeRow(w, g, now)
		if g.Blocking != nil {
			notes = append(notes, output.Cell(g.Name+" waits for "+blockingText(g.Blocking, now)))
		}
	}
	if list.More {
		notes = append(notes, "note: there are more groups; raise --limit, or use --prefix")
	}
	if list.Sampled {
		notes = append(notes, "note: a sample has chosen among many groups, so small ones can be missing; find one with --name")
	}
	if len(notes) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
}

func writeRow(w io.Writer, g *admin.GroupBacklog, now time.Time) {
	waiting := strconv.Itoa(g.Waiting)
	if g.Estimated {
		waiting = "~" + waiting
	}
	if g.AtLeast {
		waiting += "+"
	}
	var oldest, limit, rate string
	if !g.Oldest.IsZero() {
		oldest = seconds(now.Sub(g.Oldest))
	}
	if g.Ordered {
		limit = "ordered"
	} else if g.Limit > 0 {
		limit = strconv.Itoa(g.Limit)
	}
	if !g.Rate.IsZero() {
		rate = g.Rate.String()
	}
	overrides := make([]string, len(g.Overrides))
	for i := range g.Overrides {
		overrides[i] = explain.OverrideSetting(&g.Overrides[i])
		if until := g.Overrides[i].Until; !until.IsZero() {
			overrides[i] += " (" + seconds(until.Sub(now)) + " left)"
		}
	}
	output.Row(w, g.Name, strings.Join(g.Queues, ","), waiting, g.Running, oldest, limit, rate, strings.Join(overrides, ", "))
}

func blockingText(b *admin.BlockingTask, now time.Time) string {
	text := cmp.Or(b.ID, "a task outside your scope") + ": " + b.State.String()
	if !b.Since.IsZero() {
		text += " for " + seconds(now.Sub(b.Since))
	}
	if !b.Next.IsZero() {
		text += ", next attempt in " + seconds(b.Next.Sub(now))
	}
	if b.Error != "" {
		text += ", last error: " + explain.Brief(b.Error)
	}
	return text
}

func seconds(d time.Duration) string { return max(0, d).Round(time.Second).String() }
