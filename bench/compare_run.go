package bench

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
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
	limits         map[string]float64        // store-only changes per second, by system name
	facts          map[string][]figure.Fact  // store version and settings from earlier runs, by system name
	peers          map[string]figure.Subject // descriptions of other schedulers from earlier runs, by name
	putRates       map[string]float64        // jobs stored per second in earlier runs, by system name
	overloaded     map[string]float64        // rate at which every repeat missed triggers, by seriesKey
}

func newComparisonRun(c *Comparison) *comparisonRun {
	return &comparisonRun{
		Comparison: c, begun: time.Now(),
		file:   &figure.File{Format: figure.Format, Made: time.Now().UTC().Truncate(time.Second), Machine: ThisMachine()},
		limits: map[string]float64{}, facts: map[string][]figure.Fact{}, peers: map[string]figure.Subject{}, putRates: map[string]float64{},
		overloaded: map[string]float64{},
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
	subject, known := v.peers[t.system.Name]
	if !known {
		subject = t.system.subject(v.Version, v.facts[t.system.Name])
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
	c.Address, c.PutRate = t.system.Address, v.putRates[t.system.Name]
	if build := t.system.Build; build != "" {
		c.Command = func(ctx context.Context) *exec.Cmd { return c.CommandOf(ctx, build) }
	}
	m, notes, err := v.measure(ctx, c, t)
	f := v.emptyFigure(t)
	f.Measures, f.Notes = m, notes
	return f, err
}

func (v *comparisonRun) measure(ctx context.Context, c Config, t task) (figure.Measures, []string, error) {
	var rep *Report
	var err error
	switch t.part {
	case figure.Limit:
		return v.limit(ctx, c, t)
	case figure.Ceiling:
		return v.maxThroughput(ctx, c, t)
	case figure.Tasks:
		return v.oneOffTasks(ctx, c, t)
	case figure.TakeOver:
		rep, err = RunFault(ctx, c, t.workload, Fault{})
	case figure.Stall:
		rep, err = RunFault(ctx, c, t.workload, Fault{Freeze: v.Stall})
	case figure.Daily, figure.Base, figure.Rate, figure.Jobs, figure.Pods, figure.Handler, figure.Payload:
		rep, err = Run(ctx, c, t.workload)
	}
	if err != nil {
		return nil, nil, err
	}
	v.facts[t.system.Name] = rep.Store.Facts
	v.putRates[t.system.Name] = max(v.putRates[t.system.Name], rep.PutRate)
	m, notes := rep.Measures(), slices.Clone(rep.Notes)
	if x := rep.Fault; x != nil {
		notes = append(notes, x.What)
		m[figure.GapMS] = x.GapMS
		back := figure.TakeOverMS
		if t.part == figure.Stall {
			back = figure.RecoveryMS
		}
		m[back] = x.BackMS
	}
	return m, notes, nil
}

func (v *comparisonRun) oneOffTasks(ctx context.Context, c Config, t task) (figure.Measures, []string, error) {
	rep, err := RunTasks(ctx, c, t.workload)
	if err != nil {
		return nil, nil, err
	}
	v.facts[t.system.Name] = rep.Facts
	return rep.Measures, rep.Notes, nil
}

func (v *comparisonRun) limit(ctx context.Context, c Config, t task) (figure.Measures, []string, error) {
	l, err := MeasureLimits(ctx, c, t.workload, v.Limits)
	if err != nil {
		return nil, nil, err
	}
	v.limits[t.system.Name] = max(v.limits[t.system.Name], l.PerSecond)
	m := figure.Measures{figure.LimitRate: l.PerSecond, figure.CommitP50: l.P50, figure.CommitP99: l.P99}
	if l.CPU > 0 {
		m[figure.LimitCPU] = 2000 * l.CPU
	}
	return m, []string{fmt.Sprintf("fastest with %d callers and batches of %d", l.Callers, l.Batch)}, nil
}
