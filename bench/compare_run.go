package bench

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// A comparisonRun holds the state of a comparison in progress.
type comparisonRun struct {
	*Comparison

	file           *figure.File
	begun          time.Time
	planned, spent time.Duration             // estimated and actual duration of the finished runs
	subjects       map[string]figure.Subject // descriptions with the settings that earlier runs reported, by system name
	overloaded     map[string]float64        // rate at which every repeat missed triggers, by seriesKey
}

func newComparisonRun(c *Comparison) *comparisonRun {
	return &comparisonRun{
		Comparison: c, begun: time.Now(),
		file:     &figure.File{Format: figure.Format, Made: time.Now().UTC().Truncate(time.Second), Machine: ThisMachine()},
		subjects: map[string]figure.Subject{}, overloaded: map[string]float64{},
	}
}

// A taskRunner performs one run of a comparison.
type taskRunner func(context.Context, task) (figure.Figure, error)

// all runs every task in order.
func (v *comparisonRun) all(ctx context.Context, run taskRunner) error {
	tasks := v.plan()
	for n, t := range tasks {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("interrupted after %d of %d runs: %w", n, len(tasks), context.Cause(ctx))
		}
		p := Progress{Done: n, Total: len(tasks), Left: v.expectedLeft(tasks[n:]), Part: t.part, Entrant: t.system.Name, Workload: t.workload.Info(), Repeat: t.repeat}
		if v.skip(t) {
			continue
		}
		if v.Told != nil {
			v.Told(p)
		}
		t.searchTime = v.searchTime(tasks[n:])
		f := v.figure(ctx, t, run)
		if ctx.Err() != nil {
			continue // discard the result of an interrupted run
		}
		v.file.Figures = append(v.file.Figures, f)
		v.noteOverload(t)
		if v.Told != nil {
			p.Done = n + 1
			p.Left = v.expectedLeft(tasks[n+1:])
			p.Figure = &f
			v.Told(p)
		}
	}
	return nil
}

// taskDuration estimates how long a task takes. For a throughput search, the estimate depends on
// the results of the base runs.
func (v *comparisonRun) taskDuration(t task) time.Duration {
	w := t.workload
	if t.part == figure.Ceiling && t.system.Program == "" {
		w = w.withJobs(v.initialJobs(t))
	}
	return v.expectedDuration(t.part, w)
}

// estimate returns the expected duration of tasks, scaled by the ratio of actual to estimated time
// so far.
func (v *comparisonRun) estimate(tasks ...task) time.Duration {
	planned := time.Duration(0)
	for _, t := range tasks {
		planned += v.taskDuration(t)
	}
	if v.planned == 0 {
		return planned
	}
	return time.Duration(float64(planned) * float64(v.spent) / float64(v.planned))
}

// skip reports whether t should be skipped because a lower rate already overloaded the system or
// because t does not fit in the time budget. In the second case it records a figure that is marked
// as left out.
func (v *comparisonRun) skip(t task) bool {
	if rate, ok := v.overloaded[seriesKey(t)]; ok && t.part == figure.Rate && t.workload.Rate() > rate {
		return true
	}
	if v.fits(t) {
		return false
	}
	f := v.emptyFigure(t)
	f.LeftOut = "not enough time remained"
	v.file.Figures = append(v.file.Figures, f)
	return true
}

// emptyFigure returns the figure for t without any measures.
func (v *comparisonRun) emptyFigure(t task) figure.Figure {
	subject, known := v.subjects[t.system.Name]
	if !known {
		subject = t.system.subject(v.Version, nil)
	}
	return figure.Figure{Subject: subject, Part: t.part, Workload: t.workload.Info(), Repeat: t.repeat}
}

// seriesKey identifies the series that t belongs to: its system under test and arrival pattern.
func seriesKey(t task) string { return fmt.Sprint(t.system.Name, t.workload.Spread) }

// noteOverload records the rate of t as an overload if all its repeats have run and each one failed
// or missed triggers.
func (v *comparisonRun) noteOverload(t task) {
	if t.part != figure.Rate {
		return
	}
	repeats, missed := 0, 0
	for _, f := range v.file.Figures {
		if f.Part == t.part && f.Subject.Store == t.system.Name && f.Workload == t.workload.Info() {
			repeats++
			if f.Failed != "" || f.Measures[figure.Missing] > 0 {
				missed++
			}
		}
	}
	if repeats == max(v.Others, 1) && missed == repeats {
		v.overloaded[seriesKey(t)] = t.workload.Rate()
	}
}

// figure runs t and returns its figure.
func (v *comparisonRun) figure(ctx context.Context, t task, run taskRunner) figure.Figure {
	takes, begun := v.taskDuration(t), time.Now()
	f, err := run(ctx, t)
	if err != nil {
		f.Failed = strings.ReplaceAll(err.Error(), "\n", ", ")
	}
	if f.LeftOut == "" && t.searchTime == 0 { // a skipped or shortened run would distort the estimates
		v.planned += takes
		v.spent += time.Since(begun)
	}
	return f
}

func (v *comparisonRun) run(ctx context.Context, t task) (figure.Figure, error) {
	if t.system.Program != "" {
		return v.peer(ctx, t)
	}
	c := v.Config
	c.Address, c.PutRate = t.system.Address, v.highest(t.system, figure.PutPerSecond)
	if t.system.Build != "" {
		c.Command = withProgram(c.Command, t.system.Build)
	}
	e := Experiment{Part: t.part, Workload: t.workload, Stall: v.Stall, Limits: v.Limits}
	if t.part == figure.Ceiling {
		e.Workload.Jobs = v.initialJobs(t)
		c.Search = comparisonSearchEnd()
		c.Search.Time = t.searchTime
	}
	result, err := e.Run(ctx, c)
	if result.Facts != nil {
		v.subjects[t.system.Name] = t.system.subject(v.Version, result.Facts)
	}
	m := result.Measures
	if limit := v.highest(t.system, figure.LimitRate); t.part == figure.Ceiling && limit > 0 && m[figure.Changes] > 0 {
		m[figure.LimitShare] = 100 * m[figure.CeilingRate] * m[figure.Changes] / limit
	}
	f := v.emptyFigure(t)
	f.Measures, f.Notes = m, result.Notes
	return f, err
}

// highest returns the highest value of a measure in belfry's earlier runs on a system, or 0 if there
// is none. It ignores the throughput searches.
func (v *comparisonRun) highest(system Entrant, m figure.Measure) float64 {
	most := 0.0
	for _, f := range v.file.Figures {
		if f.Subject.Name == figure.Belfry && f.Subject.Store == system.Name && f.Part != figure.Ceiling {
			most = max(most, f.Measures[m])
		}
	}
	return most
}

// withProgram returns a [Config.Command] that passes the same arguments to another binary.
func withProgram(command func(context.Context) *exec.Cmd, path string) func(context.Context) *exec.Cmd {
	return func(ctx context.Context) *exec.Cmd {
		cmd := command(ctx)
		cmd.Path, cmd.Args[0] = path, path
		return cmd
	}
}
