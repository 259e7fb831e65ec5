package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/benchreport"
)

// measure benchmarks the peers in turn and writes the results. If a peer fails or cannot run the
// workload, its figure records the reason.
func measure(ctx context.Context, o *options, out, progress io.Writer) error {
	file := &figure.File{Format: figure.Format, Made: time.Now().UTC().Truncate(time.Second), Machine: bench.ThisMachine(), Figures: []figure.Figure{}}
	say := func(format string, args ...any) { fmt.Fprintf(progress, format+"\n", args...) }
	for i := range o.peers {
		for _, t := range o.tasks(&o.peers[i]) {
			for n := range o.repeat {
				say("%s: %s", o.peers[i].name, t.workload.Info())
				x := o.figure(ctx, &o.peers[i], t, n+1, say)
				if ctx.Err() != nil {
					return fmt.Errorf("the benchmark was interrupted, so there is no report: %w", context.Cause(ctx))
				}
				say("%s: %s", x.Subject.Name, benchreport.Line(&x))
				file.Figures = append(file.Figures, x)
			}
		}
	}
	if o.json {
		return file.Write(out)
	}
	return benchreport.Of(file).WriteText(out)
}

// A task is a workload that a peer runs one or more times.
type task struct {
	part     figure.Part
	workload bench.Workload
}

// tasks returns the tasks for p. For each arrival pattern, these are either a throughput search or
// the base workload followed by the sweep over job counts. The benchmark of one-off tasks has no
// arrival patterns.
func (o *options) tasks(p *peer) []task {
	if o.workload.Tasks > 0 {
		return []task{{figure.Tasks, o.workload}}
	}
	var tasks []task
	for _, spread := range o.spread {
		w := o.workload
		w.Spread = spread
		if p.alone {
			w.Pods = 1
		}
		if o.ceiling {
			tasks = append(tasks, task{figure.Ceiling, w})
			continue
		}
		tasks = append(tasks, task{figure.Base, w})
		if len(o.jobs) == 1 {
			continue
		}
		for _, n := range o.jobs {
			w.Jobs = n
			tasks = append(tasks, task{figure.Rate, w})
		}
	}
	return tasks
}

// figure runs t and returns its figure.
func (o *options) figure(ctx context.Context, p *peer, t task, repeat int, say func(format string, args ...any)) figure.Figure {
	x := figure.Figure{Part: t.part, Notes: p.notes, Workload: t.workload.Info(), Repeat: repeat}
	m, told, notes, err := o.run(ctx, p, t, repeat, say)
	x.Measures, x.Subject, x.Notes = m, p.subject(&t.workload, told), slices.Concat(p.notes, notes)
	_, x.Unsupported = errors.AsType[cannotError](err)
	if x.Unsupported || errors.Is(err, exec.ErrNotFound) {
		x.LeftOut = err.Error()
	} else if err != nil {
		x.Failed = err.Error()
	}
	return x
}

func (o *options) run(ctx context.Context, p *peer, t task, repeat int, say func(format string, args ...any)) (m figure.Measures, told []figure.Fact, notes []string, err error) {
	if p.check != nil {
		if err := p.check(&t.workload); err != nil {
			return nil, nil, nil, err
		}
	}
	c := p.config()
	if t.part == figure.Tasks {
		rep, err := bench.RunTasks(ctx, c, t.workload)
		if err != nil {
			return nil, nil, nil, err
		}
		return rep.Measures, rep.Facts, rep.Notes, nil
	}
	if t.part == figure.Ceiling {
		c.Search = o.end
		rep, err := bench.Ceiling(ctx, c, t.workload, func(t bench.Trial) { say("%s: %s", p.name, strings.TrimSpace(t.Line())) })
		if err != nil {
			return nil, nil, nil, err
		}
		m, told, notes = rep.Measures()
		return m, told, notes, nil
	}
	if o.evidence != "" {
		c.Evidence = filepath.Join(o.evidence, fmt.Sprintf("%s-%s-%d-%s-%d", p.name, t.part, t.workload.Jobs, arrival(t.workload.Spread), repeat))
	}
	rep, err := bench.Run(ctx, c, t.workload)
	if err != nil {
		return nil, nil, nil, err
	}
	return rep.Measures(), rep.Store.Facts, rep.Notes, nil
}

// arrival returns the command-line name of an arrival pattern.
func arrival(spread bool) string { //nolint:revive // the boolean is the value to format, not a control flag
	if spread {
		return "spread"
	}
	return "boundary"
}
