package runscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
)

// lateWrite is how long after its end time an outcome may still be stored. A pod that reconnects
// after a partition submits the runs that it completed in the last minute.
const lateWrite = 2 * time.Minute

// followRuns prints new runs and outcomes until ctx ends or --for elapses.
func followRuns(env *cmdutil.Env, c *cli.Context, s client.Client, q *runQuery) error {
	ctx, cancel := cmdutil.ForContext(c)
	defer cancel()
	f := &follower{query: *q, out: &stream{w: env.Stdout, format: c.String(cmdutil.FlagOutput)}}
	unreachable, warned := false, false
	for ctx.Err() == nil {
		begin := time.Now()
		err := f.poll(ctx, c, s)
		if !warned && f.incomplete != "" {
			warned = true
			warnIncomplete(env, f.incomplete)
		}
		switch {
		case err == nil && unreachable:
			unreachable = false
			env.PrintError([]string{"runs"}, errors.New("the backend is reachable again"))
		case err == nil:
		case ctx.Err() != nil && f.polls > 0:
			return nil // an interrupt is the normal way to stop following
		case f.polls == 0, errors.Is(err, errOutput), errors.Is(err, core.ErrNotFound):
			return err
		case !unreachable:
			unreachable = true
			env.PrintError([]string{"runs"}, fmt.Errorf("%w; retrying", err))
		}
		ctxtime.Sleep(ctx, min(max(cmdutil.MinPollInterval, cmdutil.PollCostFactor*time.Since(begin)), cmdutil.MaxPollInterval))
	}
	return nil
}

// A follower implements "belfry runs --follow". It remembers what it has printed.
type follower struct {
	query  runQuery
	out    *stream
	polls  int
	live   map[string]core.RunState // last seen state of each live attempt
	ended  map[string]time.Time     // end times of printed outcomes that a later poll may return again
	totals map[string]uint64        // number of finished fire times per job at the last poll
	newest time.Time

	incomplete string // see runsPage
}

// poll prints the changes since the previous poll.
func (f *follower) poll(ctx context.Context, c *cli.Context, s client.Client) error {
	ctx, cancel := cmdutil.PollContext(ctx, c)
	defer cancel()
	if f.polls == 0 {
		if err := f.begin(ctx, s); err != nil {
			return err
		}
	}
	q := f.query
	if f.polls > 0 {
		q.limit, q.since = 0, explain.Later(q.since, f.newest.Add(-lateWrite))
	}
	found, err := q.read(ctx, s)
	if err != nil {
		return err
	}
	if f.polls == 0 { // the first poll prints its lines even though begin has seen them
		clear(f.live)
		for i := range found.lines {
			if o := found.lines[i].Outcome; o != nil {
				delete(f.ended, o.Trigger.String())
			}
		}
	}
	f.incomplete = found.incomplete
	lines := f.fresh(found)
	gaps := f.missed(found, lines)
	for i := range lines {
		if err := f.out.line(&lines[i], found.now); err != nil {
			return err
		}
	}
	for _, job := range slices.Sorted(maps.Keys(gaps)) {
		if err := f.out.gap(job, gaps[job]); err != nil {
			return err
		}
	}
	f.polls++
	return nil
}

// begin marks all recent outcomes as seen, so that the first poll prints only the newest ones.
func (f *follower) begin(ctx context.Context, s client.Client) error {
	now, err := s.Now(ctx)
	if err != nil {
		return err
	}
	q := f.query
	q.limit, q.since = 0, explain.Later(q.since, now.Add(-lateWrite))
	found, err := q.read(ctx, s)
	if err != nil {
		return err
	}
	f.newest, f.ended = now, map[string]time.Time{}
	f.fresh(found)
	return nil
}

// fresh returns the lines that were not printed yet, oldest first.
func (f *follower) fresh(found *runsPage) []runLine {
	var lines []runLine
	live := map[string]core.RunState{}
	for _, l := range slices.Backward(found.lines) {
		if o := l.Outcome; o != nil {
			key := o.Trigger.String()
			if _, printed := f.ended[key]; !printed {
				lines = append(lines, l)
			}
			f.ended[key] = o.Ended
			f.newest = explain.Later(f.newest, o.Ended)
			continue
		}
		key := fmt.Sprint(l.RunStatus.Trigger, "/", l.RunStatus.Attempt)
		if state, printed := f.live[key]; !printed || state != l.State {
			lines = append(lines, l)
		}
		live[key] = l.State
	}
	f.live = live
	for key, at := range f.ended {
		if at.Before(f.newest.Add(-2 * lateWrite)) {
			delete(f.ended, key)
		}
	}
	return lines
}

// missed returns, per job, the number of outcomes that entered and left the history between two
// polls.
func (f *follower) missed(found *runsPage, lines []runLine) map[string]uint64 {
	if len(f.query.outcomes) > 0 || f.query.live {
		return nil // the totals cannot be compared with a filtered list
	}
	printed := map[string]uint64{}
	for i := range lines {
		if o := lines[i].Outcome; o != nil {
			printed[o.Job] += uint64(o.Count)
		}
	}
	gaps := map[string]uint64{}
	for job, n := range found.ended {
		if before, known := f.totals[job]; known && n > before+printed[job] {
			gaps[job] = n - before - printed[job]
		}
	}
	f.totals = found.ended
	return gaps
}

// errOutput reports a failure to write to standard output, such as a closed pipe.
var errOutput = errors.New("cannot write the output")

// A stream writes rows as they arrive. Table columns widen when a cell does not fit.
type stream struct {
	w      io.Writer
	format string
	widths []int
}

func (s *stream) line(l *runLine, now time.Time) error {
	if s.format != output.FormatTable {
		return s.encode(l)
	}
	return s.columns(l.cells(now))
}

// gap reports n outcomes of a job that left its history before they could be printed.
func (s *stream) gap(job string, n uint64) error {
	if s.format != output.FormatTable {
		return s.encode(struct {
			Job    string `json:"job"`
			Missed uint64 `json:"missed"`
		}{job, n})
	}
	return s.columns([]any{"-", job, "-", "-", "-", "-", "-", fmt.Sprintf("%d more outcomes already left the job's history; increase its --keep", n)})
}

func (s *stream) encode(v any) error {
	data, err := output.Marshal(v)
	if err != nil {
		return err
	}
	data = append(data, '\n')
	if s.format == output.FormatYAML {
		if data, err = output.ToYAML(data); err != nil {
			return err
		}
		data = append([]byte("---\n"), data...)
	}
	return s.put(string(data))
}

// columns writes a table row. It writes the header before the first row.
func (s *stream) columns(cells []any) error {
	if s.widths == nil {
		s.widths = []int{24, 12, 25, 9, 7, 10, 8} // the fire time of a manual run includes microseconds
		if err := s.columns(runsHeader()); err != nil {
			return err
		}
	}
	var line strings.Builder
	for i, c := range cells {
		text := output.Cell(fmt.Sprint(c))
		line.WriteString(text)
		if i == len(cells)-1 {
			break
		}
		s.widths[i] = max(s.widths[i], output.TextWidth(text))
		line.WriteString(strings.Repeat(" ", s.widths[i]-output.TextWidth(text)+2))
	}
	return s.put(line.String() + "\n")
}

func (s *stream) put(text string) error {
	if _, err := io.WriteString(s.w, text); err != nil {
		return fmt.Errorf("%w: %w", errOutput, err)
	}
	return nil
}
