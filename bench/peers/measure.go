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
		p := &o.peers[i]
		for _, e := range o.experiments(p) {
			e.OnTrial = func(t bench.Trial) { say("%s: %s", p.name, strings.TrimSpace(t.Line())) }
			for n := range o.repeat {
				say("%s: %s", p.name, e.Workload.Info())
				x := o.figure(ctx, p, &e, n+1)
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

// experiments returns the experiments for p. For each arrival pattern, these are either a throughput
// search or the base workload followed by the sweep over job counts. The benchmark of one-off tasks
// has no arrival patterns.
func (o *options) experiments(p *peer) []bench.Experiment {
	if o.workload.Tasks > 0 {
		return []bench.Experiment{{Part: figure.Tasks, Workload: o.workload}}
	}
	var all []bench.Experiment
	for _, spread := range o.spread {
		w := o.workload
		w.Spread = spread
		if p.alone {
			w.Pods = 1
		}
		if o.ceiling {
			all = append(all, bench.Experiment{Part: figure.Ceiling, Workload: w})
			continue
		}
		all = append(all, bench.Experiment{Part: figure.Base, Workload: w})
		if len(o.jobs) == 1 {
			continue
		}
		for _, n := range o.jobs {
			w.Jobs = n
			all = append(all, bench.Experiment{Part: figure.Rate, Workload: w})
		}
	}
	return all
}

// figure runs e and returns its figure.
func (o *options) figure(ctx context.Context, p *peer, e *bench.Experiment, repeat int) figure.Figure {
	x := figure.Figure{Part: e.Part, Workload: e.Workload.Info(), Repeat: repeat, Subject: p.subject(&e.Workload)}
	if e.Part != figure.Tasks {
		x.Notes = p.notes
	}
	if err := p.unsupported(&e.Workload); err != nil {
		x.LeftOut, x.Unsupported = err.Error(), true
		return x
	}
	c := p.config()
	c.Search = o.end
	if o.evidence != "" && !o.ceiling {
		c.Evidence = filepath.Join(o.evidence, fmt.Sprintf("%s-%s-%d-%s-%d", p.name, x.Part, x.Workload.Jobs, x.Workload.Arrival(), repeat))
	}
	result, err := e.Run(ctx, c)
	if errors.Is(err, exec.ErrNotFound) {
		x.LeftOut = err.Error()
	} else if err != nil {
		x.Failed = err.Error()
	}
	x.Measures, x.Notes = result.Measures, slices.Concat(x.Notes, result.Notes)
	x.Subject.Tell(result.Facts)
	return x
}
