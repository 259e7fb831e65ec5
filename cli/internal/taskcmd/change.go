package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

func retryCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "retry",
		Usage:     "run failed tasks again, or start a waiting retry now",
		ArgsUsage: "[TASK]...",
		Description: `A failed task starts again with all of its retries. A task that waits for a retry or is snoozed
starts that attempt now, and keeps its place if it is ordered. Filters select the failed tasks,
unless you add --state retrying. Any other task is refused, so repeating the command cannot run a
task twice.

` + bulkHelp + `
--failed, alone or with --handler, instead lists each task that it retries and does not ask.

  belfry task retry 'email~welcome-42'
  belfry task retry --failed --handler email
  belfry task retry --queue mail --yes
  belfry task retry --state retrying --group hooks/acme`,
		Flags:  bulkFlags("failed or retrying", &cli.BoolFlag{Name: "failed", Usage: "retry all failed tasks"}),
		Action: env.Action(runRetry),
	}
}

func runRetry(env *cmdutil.Env, c *cli.Context) error {
	ids, all := c.Args().Slice(), c.Bool("failed")
	// The output of --failed names each task, which the pages of a bulk change do not.
	needsBulk := func(flag string) bool { return flag != "handler" && c.IsSet(flag) }
	listsEach := all && !slices.ContainsFunc(filterNames(), needsBulk) && !c.Bool("dry-run")
	switch {
	case isBulk(c) && !listsEach:
		return bulkChange{core.RetryTasks, "retried"}.run(env, c)
	case all == (len(ids) > 0):
		return cmdutil.Usagef("give either task IDs or --failed; see %s --help", c.Command.HelpName)
	case all:
		var err error
		if ids, err = failedIDs(env, c); err != nil {
			return err
		}
	}
	return changeAll(env, c, ids, "retried", func(ctx context.Context, s client.Client, id string) (core.Trigger, error) {
		return s.RetryTask(ctx, id)
	})
}

// failedIDs reads the whole list of failed tasks, so that a task that fails again is not retried twice.
// Ordered tasks come in the order that they had in their groups.
func failedIDs(env *cmdutil.Env, c *cli.Context) (ids []string, _ error) {
	filter, err := filterOf(c)
	if err != nil {
		return nil, err
	}
	places := map[string][]time.Time{}
	err = env.WithClient(c, func(ctx context.Context, s client.Client) error {
		for task, err := range selected(ctx, s, core.TaskQuery{TaskFilter: filter}) {
			if err != nil {
				return err
			}
			ids = append(ids, task.ID)
			places[task.ID] = formerPlace(&task)
		}
		return nil
	})
	slices.SortStableFunc(ids, func(a, b string) int { return slices.CompareFunc(places[a], places[b], time.Time.Compare) })
	return ids, err
}

// formerPlace returns the times by which a failed task was sorted in its group, or nil if it is not ordered.
func formerPlace(task *core.JobStatus) []time.Time {
	outcome, ticket := explain.TaskOutcome(task), task.Progress.Ticket
	switch {
	case !task.Ordered || outcome == nil:
		return nil
	case task.Progress.Timed || ticket.IsZero():
		return []time.Time{explain.Later(outcome.Fire, ticket), ticket}
	}
	return []time.Time{ticket, ticket}
}

func rescheduleCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "reschedule",
		Usage:     "change the start time of waiting tasks",
		ArgsUsage: "TASK...",
		Description: `A task that was waiting for a retry starts again with its first attempt. A task that is running or
has finished is refused.

  belfry task reschedule 'email~welcome-42' --at +2h`,
		Flags: cmdutil.ChangeFlags(&cli.StringFlag{Name: "at", Usage: "new start `TIME`, as an RFC 3339 timestamp or an offset from now such as +2h; a past time means now; required"}),
		Action: func(c *cli.Context) error {
			if c.String("at") == "" {
				return cmdutil.Usagef("--at is missing; give the new start time, or use \"--at +0s\" to start now")
			}
			at, err := cmdutil.TimeFlag(c, "at")
			if err != nil {
				return err
			}
			return changeNamed(env, c, "rescheduled", func(ctx context.Context, s client.Client, id string) (core.Trigger, error) {
				return s.RescheduleTask(ctx, id, at)
			})
		},
	}
}

func cancelCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "cancel",
		Usage:     "cancel and delete unfinished tasks",
		ArgsUsage: "[TASK]...",
		Description: `A waiting task never runs. For a running task, the pod cancels the handler's context and does not
retry the attempt. To remove a finished task before its retention ends, use belfry task delete.

` + bulkHelp + `

  belfry task cancel 'email~welcome-42'
  belfry task cancel --queue bulk --handler email --dry-run
  belfry task cancel --id-prefix tenant-7/`,
		Flags: bulkFlags("ready, waiting, running, scheduled, retrying or paused"),
		Action: func(c *cli.Context) error {
			if isBulk(c) {
				return bulkChange{core.CancelTasks, "cancelled"}.run(env, c)
			}
			return changeNamed(env, c, "cancelled", func(ctx context.Context, s client.Client, id string) (core.Trigger, error) {
				return core.Trigger{}, s.CancelTask(ctx, id)
			})
		},
	}
}

func deleteCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "delete",
		Usage:     "delete tasks in any state",
		ArgsUsage: "[TASK]...",
		Description: `Use this command to dismiss failed tasks, or to free the IDs and the space of finished tasks. An
unfinished task is cancelled.

` + bulkHelp + `

The errors of deleted tasks stay in the incident log. With a filter, --erase-errors erases them, also
for tasks that no longer exist. Repeat it if handlers were running. Archives and backups do not change.

  belfry task delete 'email~welcome-42'
  belfry task delete --state failed --handler email --yes
  belfry task delete --id-prefix tenant-7/ --erase-errors`,
		Flags: bulkFlags(allStates, &cli.BoolFlag{Name: "erase-errors", Usage: "also erase the tasks' errors in the incident log"}),
		Action: func(c *cli.Context) error {
			switch erase := c.Bool("erase-errors"); {
			case erase && !isBulk(c):
				return cmdutil.Usagef("--erase-errors requires %s; select the tasks with one of them", anyFilter)
			case erase:
				return bulkChange{core.EraseTasks, "erased"}.run(env, c)
			case isBulk(c):
				return bulkChange{core.DeleteTasks, "deleted"}.run(env, c)
			}
			return changeNamed(env, c, "deleted", deleteTask)
		},
	}
}

func deleteTask(ctx context.Context, s client.Client, id string) (core.Trigger, error) {
	err := s.CancelTask(ctx, id)
	if errors.Is(err, core.ErrNotFound) && (&core.Job{ID: id}).IsTask() { // the task may have finished
		err = s.Delete(ctx, id)
	}
	return core.Trigger{}, err
}

// A change is the output of a command that modifies a task.
type change struct {
	Job    string    `json:"job"`
	Change string    `json:"change"`        // retried, rescheduled, cancelled or deleted
	Fire   time.Time `json:"fire,omitzero"` // the new start time
}

// An operation modifies one task. It returns the task's new trigger, if there is one.
type operation func(ctx context.Context, s client.Client, id string) (core.Trigger, error)

func withListHint(err error) error {
	return fmt.Errorf("%w; use \"belfry task list\" to see the tasks", err)
}

// changeNamed applies act to the tasks on the command line.
func changeNamed(env *cmdutil.Env, c *cli.Context, done string, act operation) error {
	if c.NArg() == 0 {
		return cmdutil.Usagef("TASK is missing; see %s --help", c.Command.HelpName)
	}
	return changeAll(env, c, c.Args().Slice(), done, act)
}

// changeAll applies act to each task and prints the changes. It continues after a task is refused,
// and stops after any other error.
func changeAll(env *cmdutil.Env, c *cli.Context, ids []string, done string, act operation) error {
	changes := []change{}
	var refused []error
	err := env.WithClient(c, func(ctx context.Context, s client.Client) error {
		for i, id := range ids {
			switch trigger, err := act(ctx, s, id); {
			case err == nil:
				changes = append(changes, change{id, done, trigger.Fire})
			case errors.Is(err, core.ErrNotFound):
				refused = append(refused, withListHint(err))
			case errors.Is(err, core.ErrInvalid):
				refused = append(refused, err)
			default:
				return fmt.Errorf("the command stopped after %d of %d tasks: %w", i, len(ids), err)
			}
		}
		return nil
	})
	if err != nil && len(changes) == 0 {
		return errors.Join(append(refused, err)...)
	}
	return errors.Join(append(refused, err, env.Print(c, changes, func(w io.Writer) {
		if len(ids) == 0 {
			fmt.Fprintln(w, "no tasks match, so nothing changes")
		}
		for _, ch := range changes {
			if ch.Fire.IsZero() {
				fmt.Fprintln(w, ch.Change, output.Cell(ch.Job))
			} else {
				fmt.Fprintln(w, ch.Change, output.Cell(ch.Job), "for", explain.UTC(ch.Fire))
			}
		}
	}))...)
}
