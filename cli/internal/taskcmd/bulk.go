package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

const bulkHelp = `Instead of IDs, give ` + anyFilter + ` to select any number of
tasks. A task must match all of the flags that you give. The command counts the tasks and asks for
confirmation. It then changes the tasks that match at that moment, and leaves alone those that are
enqueued later. If it is interrupted, run it again to change the remaining tasks.`

// bulkFlags returns the flags of a command that can change the tasks in the given states in bulk.
func bulkFlags(states string, own ...cli.Flag) []cli.Flag {
	preview := &cli.BoolFlag{Name: "dry-run", Usage: "count the selected tasks and show the first IDs, without changing anything"}
	return cmdutil.ChangeFlags(slices.Concat(own, filterFlags(states), []cli.Flag{preview, cmdutil.YesFlag()})...)
}

// isBulk reports whether the command line asks for a bulk change.
func isBulk(c *cli.Context) bool {
	return slices.ContainsFunc(filterNames(), c.IsSet) || c.Bool("dry-run")
}

// A bulkChange is an action on all tasks that a filter selects.
type bulkChange struct {
	action core.TaskAction
	done   string // the past tense of the action
}

// A bulkReport is the output of a bulk change.
type bulkReport struct {
	Change string   `json:"change"`
	DryRun bool     `json:"dry_run,omitempty"`
	Tasks  int      `json:"tasks"` // how many tasks were changed, or would be
	First  []string `json:"first"` // the first of their IDs

	// See [core.TaskChanges].
	Errors       int `json:"errors,omitempty"`
	Unattributed int `json:"unattributed,omitempty"`
}

func (r *bulkReport) isEmpty() bool { return r.Tasks == 0 && r.Errors == 0 }

func (r *bulkReport) String() string {
	var parts []string
	if r.Errors > 0 {
		parts = append(parts, output.Plural(r.Errors, "error")+" in the incident log")
	}
	if r.Tasks > 0 {
		parts = append(parts, output.Plural(r.Tasks, "task")+": "+output.Cell(output.FirstOf(r.First, r.Tasks)))
	}
	return strings.Join(parts, " and ")
}

func (b bulkChange) run(env *cmdutil.Env, c *cli.Context) error {
	filter, err := filterOf(c)
	switch {
	case err != nil:
		return err
	case filter == core.TaskFilter{}:
		return cmdutil.Usagef("--dry-run requires %s; add one of them, or remove --dry-run", anyFilter)
	case c.Args().Present():
		return cmdutil.Usagef("task IDs cannot be combined with %s; remove the IDs or the flags", anyFilter)
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		change, expected := core.TaskChange{Action: b.action, TaskFilter: filter, DryRun: true}, 0
		if c.Bool("dry-run") || !c.Bool("yes") {
			preview, err := b.apply(ctx, s, change, env.NewTaskProgress("found", 0))
			if err != nil {
				return fmt.Errorf("%w; no task was %s", cmdutil.WithFlagNames(c, err), b.done)
			}
			if c.Bool("dry-run") || preview.isEmpty() {
				preview.DryRun = c.Bool("dry-run")
				return b.print(env, c, preview)
			}
			if err := env.Confirm(ctx, fmt.Sprintf("This will %v %v. Continue?", b.action, preview), "preview with --dry-run, then add --yes"); err != nil {
				return err
			}
			expected = preview.Tasks
		}
		change.DryRun = false
		report, err := b.apply(ctx, s, change, env.NewTaskProgress(b.done, expected))
		switch {
		case err == nil:
			return b.print(env, c, report)
		case report.isEmpty():
			return cmdutil.WithFlagNames(c, err)
		}
		stopped := fmt.Errorf("the command stopped early, and may have %s more tasks than it reports: %w; run it again to change the remaining tasks", b.done, err)
		return errors.Join(stopped, b.print(env, c, report))
	})
}

// apply goes through all pages of a change. After an error, the report covers the earlier pages.
func (b bulkChange) apply(ctx context.Context, s client.Client, change core.TaskChange, progress *cmdutil.Progress) (*bulkReport, error) {
	defer progress.Clear()
	r := &bulkReport{Change: b.done, First: []string{}}
	for {
		page, err := s.ChangeTasks(ctx, change)
		r.Tasks += page.Tasks
		r.Errors += page.Errors
		r.Unattributed += page.Unattributed
		r.First = append(r.First, page.Examples[:min(len(page.Examples), output.MaxNamed-len(r.First))]...)
		progress.Add(page.Tasks)
		if err != nil || page.After == "" {
			return r, err
		}
		change.After = page.After
	}
}

func (b bulkChange) print(env *cmdutil.Env, c *cli.Context, r *bulkReport) error {
	return env.Print(c, r, func(w io.Writer) {
		switch {
		case r.isEmpty() && b.action == core.RetryTasks && !c.IsSet("state"):
			fmt.Fprintln(w, "no tasks match, so nothing changes; for the tasks that wait for a retry, use --state retrying")
		case r.isEmpty():
			fmt.Fprintln(w, "no tasks match, so nothing changes")
		case r.DryRun:
			fmt.Fprintln(w, "would", b.action, r)
		default:
			fmt.Fprintln(w, b.done, r)
		}
		if b.action == core.EraseTasks && !r.DryRun && !r.isEmpty() {
			fmt.Fprintln(w, "tasks that were running or were removed by their IDs keep their errors for about ten more minutes; the archive, backups and logs keep theirs")
		}
		if r.Unattributed > 0 {
			fmt.Fprintf(w, "kept %s that an older version stored without a queue or group; select them with only --handler or --id-prefix\n",
				output.Plural(r.Unattributed, "error"))
		}
	})
}
