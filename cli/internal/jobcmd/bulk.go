package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

// bulkCalls is the number of concurrent calls of a bulk change. The Scheduler combines concurrent
// calls into batches.
const bulkCalls = 128

const bulkHelp = `Instead of IDs, give --prefix or --label to select any number of jobs. The command shows the number
of jobs and the first IDs, and asks for confirmation. Tasks are never selected. If the command is
interrupted, run it again to change the remaining jobs.`

func bulkFlags() []cli.Flag {
	return []cli.Flag{
		prefixFlag(), labelFlag(),
		&cli.BoolFlag{Name: "dry-run", Usage: "show which jobs --prefix and --label select, without changing anything"},
		cmdutil.YesFlag(),
	}
}

// isBulk reports whether the command line asks for a bulk change.
func isBulk(c *cli.Context) bool { return c.IsSet("prefix") || c.IsSet("label") || c.Bool("dry-run") }

// A bulkChange is an operation on all jobs that --prefix and --label select.
type bulkChange struct {
	verb, done string                     // "pause" and "paused"
	needed     func(*core.JobStatus) bool // whether the job still needs the change; nil means always
	apply      func(ctx context.Context, s client.Client, id string) error
	warning    string // shown before the confirmation; needed may set it
}

// A bulkReport is the output of a bulk change. Matched is the sum of the other counts.
type bulkReport struct {
	Change    string   `json:"change"`
	DryRun    bool     `json:"dry_run,omitempty"`
	Matched   int      `json:"matched"`
	Changed   int      `json:"changed"`
	Unchanged int      `json:"unchanged"` // already in the requested state, or deleted in the meantime
	Failed    int      `json:"failed"`    // rejected
	Unknown   int      `json:"unknown"`   // the backend failed during the call, so the change may have been applied
	Remaining int      `json:"remaining"` // not attempted
	First     []string `json:"first"`     // the first IDs that needed the change
}

// bulkQuery returns the selection. It refuses values that an unset shell variable would produce,
// because they would select far more jobs than intended.
func bulkQuery(c *cli.Context) (core.JobQuery, error) {
	labels, err := cmdutil.ParseLabels(c.StringSlice("label"))
	switch {
	case err != nil:
		return core.JobQuery{}, err
	case !c.IsSet("prefix") && !c.IsSet("label"):
		return core.JobQuery{}, cmdutil.Usagef("--dry-run requires --prefix or --label; add one of them, or remove --dry-run")
	case c.Args().Present():
		return core.JobQuery{}, cmdutil.Usagef("job IDs cannot be combined with --prefix or --label; remove the IDs or the flags")
	case c.IsSet("prefix") && c.String("prefix") == "":
		return core.JobQuery{}, cmdutil.Usagef("--prefix is empty and would select every job; give the start of the job IDs")
	}
	for _, pair := range c.StringSlice("label") {
		switch key, value, _ := strings.Cut(pair, "="); {
		case value == "":
			return core.JobQuery{}, cmdutil.Usagef("--label: %q has no value and would select every job without that label; add a value", pair)
		case value != labels[key]:
			return core.JobQuery{}, cmdutil.Usagef("--label: %q has two values, and no job can match both; run the command once for each value", key)
		}
	}
	return core.JobQuery{Prefix: c.String("prefix"), Labels: labels, SkipTasks: true}, nil
}

func (b *bulkChange) run(env *cmdutil.Env, c *cli.Context) error {
	query, err := bulkQuery(c)
	if err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		var ids cmdutil.IDList
		defer ids.Close()
		r := &bulkReport{Change: b.done, DryRun: c.Bool("dry-run"), First: []string{}}
		if r.Matched, err = b.find(ctx, env, s, query, &ids); err != nil {
			return fmt.Errorf("%w; no job was %s", err, b.done)
		}
		if b.warning != "" {
			output.Warnings(env.Stderr, b.warning)
		}
		r.Unchanged, r.Remaining, r.First = r.Matched-ids.Len, ids.Len, append(r.First, ids.First...)
		if !r.DryRun && ids.Len > 0 {
			if !c.Bool("yes") {
				question := fmt.Sprintf("This will %s %s: %s. Continue?", b.verb, output.Plural(ids.Len, "job"), output.Cell(ids.String()))
				if err := env.Confirm(ctx, question, "preview with --dry-run, then add --yes"); err != nil {
					return err
				}
			}
			// Calls that have started may finish after an interrupt, so that the counts are exact.
			calls, cancel := cmdutil.PollContext(context.WithoutCancel(ctx), c)
			defer cancel()
			progress := env.NewProgress(b.done, ids.Len)
			err = r.applyAll(ctx, &ids, progress, func(id string) error { return b.apply(calls, s, id) })
			progress.Clear()
		}
		return errors.Join(cmdutil.WithFlagNames(c, err), env.Print(c, r, func(w io.Writer) { r.write(w, b.verb, &ids) }))
	})
}

// find adds the jobs that need the change to ids, and returns the number of jobs that match query.
func (b *bulkChange) find(ctx context.Context, env *cmdutil.Env, s client.Client, query core.JobQuery, ids *cmdutil.IDList) (matched int, err error) {
	progress := env.NewProgress("found", 0)
	defer progress.Clear()
	for job, err := range s.Jobs(ctx, query) {
		if err == nil && (b.needed == nil || b.needed(&job)) {
			err = ids.Add(job.ID)
		}
		if err != nil {
			return 0, err
		}
		matched++
		progress.Add(1)
	}
	return matched, nil
}

// applyAll calls apply concurrently for each ID and counts the results. It continues after a
// rejected job. It starts no further calls after any other error or after ctx ends.
func (r *bulkReport) applyAll(ctx context.Context, ids *cmdutil.IDList, progress *cmdutil.Progress, apply func(id string) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var (
		mu       sync.Mutex
		workers  sync.WaitGroup
		rejected error // the first rejection
	)
	count := func(err error) {
		mu.Lock()
		defer mu.Unlock()
		switch r.Remaining--; {
		case err == nil:
			r.Changed++
		case errors.Is(err, core.ErrNotFound):
			r.Unchanged++
		case errors.Is(err, core.ErrInvalid), errors.Is(err, core.ErrFormat):
			r.Failed++
			if rejected == nil {
				rejected = err
			}
		default:
			r.Unknown++
			stop(err)
		}
		progress.Add(1)
	}
	work := make(chan string, bulkCalls)
	for range min(bulkCalls, ids.Len) {
		workers.Go(func() {
			for id := range work {
				if ctx.Err() == nil {
					count(apply(id))
				}
			}
		})
	}
	for page, err := range ids.Pages(bulkCalls) {
		if err != nil {
			stop(err)
		}
		if ctx.Err() != nil {
			break
		}
		for _, id := range page {
			work <- id
		}
	}
	close(work)
	if workers.Wait(); r.Remaining+r.Unknown > 0 {
		return errors.Join(rejected, fmt.Errorf("the command stopped early: %w; run it again to change the remaining jobs", context.Cause(ctx)))
	}
	return rejected
}

func (r *bulkReport) write(w io.Writer, verb string, ids *cmdutil.IDList) {
	switch {
	case r.Matched == 0:
		fmt.Fprintln(w, "no jobs match, so nothing changes")
	case r.DryRun && ids.Len > 0:
		fmt.Fprintf(w, "would %s %s: %s\n", verb, output.Plural(ids.Len, "job"), output.Cell(ids.String()))
	case r.Changed > 0 && r.Changed == ids.Len:
		fmt.Fprintf(w, "%s %s: %s\n", r.Change, output.Plural(r.Changed, "job"), output.Cell(ids.String()))
	case !r.DryRun:
		fmt.Fprintln(w, r.Change, output.Plural(r.Changed, "job"))
	}
	note := func(n int, text string) {
		if n > 0 {
			fmt.Fprintln(w, output.Plural(n, "job"), text)
		}
	}
	note(r.Unchanged, "needed no change")
	note(r.Failed, "could not be "+r.Change)
	note(r.Unknown, "may or may not have been "+r.Change)
	if !r.DryRun {
		note(r.Remaining, "not attempted")
	}
}
