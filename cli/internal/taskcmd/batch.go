package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/rpc"
)

// maxPendingBytes bounds the text of the tasks that are held for the next batch.
const maxPendingBytes = 4 << 20

// runBatch enqueues the tasks in --file. The command line provides their defaults. It reads the file
// twice, because the whole file is checked before the first task is stored.
func runBatch(env *cmdutil.Env, c *cli.Context, flags *core.Task) error {
	format, err := cmdutil.OutputFormat(c)
	if err != nil {
		return err
	}
	defaults, err := newTaskDefaults(*flags)
	if err != nil {
		return cmdutil.Usagef("%w\nno task was enqueued", err)
	}
	in, err := env.OpenReplayInput(c.String("file"))
	if err != nil {
		return cmdutil.Usagef("--file: %w", err)
	}
	defer in.Close()
	file := &taskFile{name: cmdutil.DisplayName(c.String("file")), defaults: defaults}
	count, err := file.check(in)
	if err != nil {
		return cmdutil.Usagef("%w\nno task was enqueued", err)
	}
	checked, err := in.Replay()
	if err != nil {
		return err
	}

	report := newBatchReport(format)
	defer report.spool.Close()
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		progress := env.NewTaskProgress("enqueued", count)
		unserved := newUnservedWarnings(c, s)
		sender := batchSender{client: s, report: report, progress: progress.Add, stored: unserved.add, failures: lineErrors{file: file.name}}
		err := sender.sendFile(ctx, file, checked, count)
		progress.Clear()
		unserved.print(env.Stderr)
		err = errors.Join(sender.failures.err(), err)
		if err != nil && report.count == 0 {
			return err
		}
		if stored := report.count - report.failed; err != nil && stored > 0 {
			err = fmt.Errorf("%w\nthe file was partly enqueued (%d of %d tasks); enqueue only the remaining tasks again, including those that failed", err, stored, count)
		}
		return errors.Join(err, report.print(env.Stdout))
	})
}

// A batchSender stores tasks in batches. It continues after a task is rejected, unless that task is
// ordered, and stops after any other error.
type batchSender struct {
	client   client.Client
	report   *batchReport
	progress func(tasks int)
	stored   func(context.Context, *core.Task) // is called for each task that the store has accepted
	failures lineErrors
	stop     error // prevents further batches

	pending []core.Task
	lines   []int // parallel to pending
	bytes   int   // size of pending in the file
}

// sendFile sends the tasks of an input in which the check has found count tasks.
func (b *batchSender) sendFile(ctx context.Context, file *taskFile, in io.Reader, count int) error {
	changed := fmt.Errorf("%s changed while its tasks were being enqueued; enqueue the remaining tasks from a copy", file.name)
	for t, err := range file.tasks(in) {
		if err != nil {
			return err
		}
		if t.err != nil {
			return changed
		}
		b.pending = append(b.pending, t.task)
		b.lines = append(b.lines, t.line)
		b.bytes += t.size
		if len(b.pending) < rpc.MaxEnqueue && b.bytes < maxPendingBytes {
			continue
		}
		if err := b.flush(ctx); err != nil {
			return err
		}
	}
	if b.report.count+len(b.pending) != count {
		return changed
	}
	return b.flush(ctx)
}

// flush sends the pending tasks. It returns an error if it leaves any of them unsent.
func (b *batchSender) flush(ctx context.Context) error {
	for len(b.pending) > 0 {
		if b.stop != nil {
			return fmt.Errorf("the command stopped at line %d: %w", b.lines[0], b.stop)
		}
		results, err := b.client.EnqueueBatch(ctx, b.pending[:rpc.BatchLen(b.pending)])
		b.stop = err
		for i := range results {
			b.record(ctx, &b.pending[i], b.lines[i], &results[i])
		}
		b.progress(len(results))
		b.pending = b.pending[len(results):]
		b.lines = b.lines[len(results):]
	}
	b.bytes = 0
	return nil
}

func (b *batchSender) record(ctx context.Context, task *core.Task, line int, r *core.EnqueueResult) {
	b.report.add(line, r)
	if r.Err == nil {
		b.stored(ctx, task)
		return
	}
	b.failures.add(line, r.Err)
	rejected := errors.Is(r.Err, core.ErrInvalid) || errors.Is(r.Err, core.ErrForbidden)
	if task.Ordered || !rejected {
		b.stop = r.Err
	}
}
