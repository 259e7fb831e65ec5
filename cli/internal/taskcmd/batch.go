package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/remote"
)

// maxTaskFile is the size limit of --file. The whole file is checked before the first task is stored.
const maxTaskFile = 256 << 20

// A lineResult is the output for one task of a file.
type lineResult struct {
	*core.Enqueued // nil if Error is set

	Line  int    `json:"line"`
	Error string `json:"error,omitempty"`
}

// runBatch enqueues the tasks in --file. The command line provides their defaults.
func runBatch(env *cmdutil.Env, c *cli.Context, defaults *core.Task) error {
	name := c.String("file")
	text, err := env.ReadInput(name, maxTaskFile)
	if err != nil {
		return cmdutil.Usagef("--file: %w", err)
	}
	file, err := parseTaskFile(cmdutil.DisplayName(name), text, defaults)
	if err != nil {
		return cmdutil.Usagef("%w\nno task was enqueued", err)
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		results, err := file.enqueue(ctx, s, env.NewTaskProgress("enqueued", len(file.tasks)))
		if err != nil && len(results) == 0 {
			return err
		}
		return errors.Join(err, env.Print(c, results, func(w io.Writer) { writeTotals(w, results) }))
	})
}

// enqueue stores the tasks in batches. It continues after a task is rejected, unless that task is
// ordered, and stops after any other error. The results cover the batches that it has sent.
func (f *taskFile) enqueue(ctx context.Context, s client.Client, progress *cmdutil.Progress) ([]lineResult, error) {
	defer progress.Clear()
	results := make([]lineResult, 0, len(f.tasks))
	failures := lineErrors{file: f.name}
	var stop error
	for len(results) < len(f.tasks) && stop == nil {
		rest := f.tasks[len(results):]
		batch, err := s.EnqueueBatch(ctx, rest[:remote.BatchLen(rest)])
		stop = err
		for i := range batch {
			r, line := &batch[i], f.lines[len(results)]
			if r.Err == nil {
				results = append(results, lineResult{Enqueued: &r.Enqueued, Line: line})
				continue
			}
			results = append(results, lineResult{Line: line, Error: r.Err.Error()})
			failures.add(line, r.Err)
			if rest[i].Ordered || !errors.Is(r.Err, core.ErrInvalid) && !errors.Is(r.Err, core.ErrForbidden) {
				stop = r.Err
			}
		}
		progress.Add(len(batch))
	}
	if len(results) < len(f.tasks) {
		return results, errors.Join(failures.err(), fmt.Errorf("the command stopped at line %d: %w", f.lines[len(results)], stop))
	}
	return results, failures.err()
}

func writeTotals(w io.Writer, results []lineResult) {
	var added, duplicates, replaced, failed int
	for _, r := range results {
		switch {
		case r.Enqueued == nil:
			failed++
		case r.Duplicate:
			duplicates++
		case r.Replaced:
			replaced++
		default:
			added++
		}
	}
	fmt.Fprint(w, "enqueued ", output.Plural(added, "task"))
	note := func(n int, text string) {
		if n > 0 {
			fmt.Fprintf(w, ", %d %s", n, text)
		}
	}
	note(replaced, "replaced")
	note(duplicates, "already stored")
	note(failed, "failed")
	fmt.Fprintln(w)
}
