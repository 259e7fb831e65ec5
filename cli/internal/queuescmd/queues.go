package queuescmd

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/health"
)

// New returns the "queues" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "queues",
		Usage:     "show how many tasks wait in each queue, and how fast they start",
		UsageText: "belfry queues [COMMAND] [flags]",
		Description: `The first columns count the tasks in each state. READY tasks are due and need only a worker, and
WAITING tasks are due and belong to a group. A count that ends in "+" is a lower bound.

- OLDEST: how long the oldest task that needs only a worker has been due.
- IN/S, OUT/S: attempts that became due and that started, per second over the last 10 seconds.
- DRAIN: the estimated time until no task is due, or "-" if the recent starts do not predict it.
- PODS: the live pods that serve the queue.

Below the table, the command reports due tasks that no pod can run, with the remedy. They do not
change the exit code; use belfry doctor for a check.

  belfry queues
  belfry queues --output json`,
		Flags: cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			queues, err := s.Queues(ctx)
			if err != nil {
				return err
			}
			now, err := s.Now(ctx)
			if err != nil {
				return err
			}
			reports := health.QueueReports(queues)
			return env.Print(c, reports, func(w io.Writer) { writeTable(w, reports, now) })
		}),
		Subcommands: []*cli.Command{setCommand(env), clearCommand(env)},
	}
}

func writeTable(w io.Writer, queues []health.QueueReport, now time.Time) {
	output.Row(w, "QUEUE", "READY", "WAITING", "RUNNING", "SCHEDULED", "RETRYING", "FAILED", "OLDEST", "IN/S", "OUT/S", "DRAIN", "PODS")
	for i := range queues {
		writeRow(w, &queues[i], now)
	}
	separator := "\n"
	for i := range queues {
		for _, line := range notes(&queues[i]) {
			fmt.Fprintf(w, "%s%s\n", separator, line)
			separator = ""
		}
	}
}

func writeRow(w io.Writer, q *health.QueueReport, now time.Time) {
	cells := []any{q.Name}
	for _, n := range []int{q.Ready, q.Waiting, q.Running, q.Scheduled, q.Retrying, q.Failed} {
		count := strconv.Itoa(n)
		if q.AtLeast {
			count += "+"
		}
		cells = append(cells, count)
	}
	oldest, drain := "-", "-"
	if !q.OldestReady.IsZero() {
		oldest = max(0, now.Sub(q.OldestReady)).Round(time.Second).String()
	}
	if q.Drain > 0 {
		drain = max(time.Second, time.Duration(q.Drain)*time.Millisecond).Round(time.Second).String()
	}
	output.Row(w, append(cells, oldest, fmt.Sprintf("%.1f", q.In), fmt.Sprintf("%.1f", q.Out), drain, q.Pods)...)
}

// notes returns the lines below the table that concern a queue.
func notes(q *health.QueueReport) (lines []string) {
	for _, o := range q.Obstacles() {
		lines = append(lines, "problem: "+output.Cell(o.Cause), "  do: "+output.Cell(o.Remedy.String()))
	}
	name := output.Cell(q.Name)
	if q.Held {
		lines = append(lines, "note: a maintenance hold covers the queue "+name+"; see belfry maintenance status")
	}
	if q.GroupHeld {
		lines = append(lines, "note: tasks of the queue "+name+" wait in a group that is on hold; see belfry groups")
	}
	if !q.Rate.IsZero() {
		line := fmt.Sprintf("note: the queue %s has the rate %v", name, q.Rate)
		if q.Throttled {
			line += ", for which its tasks are waiting"
		}
		lines = append(lines, line)
	}
	if q.Margin > 0 {
		lines = append(lines, fmt.Sprintf("note: the counts of the queue %s are estimates, within %s", name, output.Plural(q.Margin, "task")))
	}
	return lines
}
