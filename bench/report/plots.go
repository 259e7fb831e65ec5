package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/bench/chart"
	"github.com/belfry-io/belfry/bench/figure"
)

// series returns the color index of a subject, which is the same in every plot.
func (d *Data) series(s figure.Subject) int { return slices.Index(d.subjects(), s.String()) }

// label returns a subject's name for plots and tables. If the report covers only one scheduler, the
// label is just the store.
func (d *Data) label(s figure.Subject) string {
	for _, other := range d.Summaries {
		if other.Subject.Name != s.Name {
			return s.String()
		}
	}
	return s.Store
}

// lateness plots the lateness percentiles, with one row per subject.
func (d *Data) lateness(title string, of []figure.Summary) chart.Plot {
	p := chart.Rows{Title: title, Axis: chart.Axis{Label: "lateness, ms", Log: true}, Parts: []string{"p50", "p90", "p99", "max"}, Points: true}
	for _, s := range plottable(of) {
		row := chart.Row{Name: d.label(s.Subject), Series: d.series(s.Subject)}
		for _, m := range []figure.Measure{figure.LateP50, figure.LateP90, figure.LateP99, figure.LateMax} {
			if v, there := s.Measures[m]; there {
				row.Values = append(row.Values, v.Median)
			}
		}
		if len(row.Values) == len(p.Parts) {
			p.Rows = append(p.Rows, row)
		}
	}
	return p
}

// bars plots the measures as stacked bars, with one row per subject. For a single measure, it also
// shows the range of the repeats.
func (d *Data) bars(title, axis string, of []figure.Summary, parts []string, measures ...figure.Measure) chart.Rows {
	p := chart.Rows{Title: title, Axis: chart.Axis{Label: axis}, Parts: parts}
	for _, s := range plottable(of) {
		row := chart.Row{Name: d.label(s.Subject), Series: d.series(s.Subject)}
		for i, m := range measures {
			v, there := s.Measures[m]
			if !there && i == 0 {
				break
			}
			row.Values = append(row.Values, v.Median)
			if len(measures) == 1 {
				row.Low, row.High = v.Min, v.Max
			}
		}
		if len(row.Values) > 0 {
			p.Rows = append(p.Rows, row)
		}
	}
	return p
}

func (d *Data) cpu(title string, of []figure.Summary) chart.Plot {
	return d.bars(title, "CPU seconds per 1,000 triggers", of, []string{"pods", "store"}, figure.PodsCPU, figure.StoreCPU)
}

// throughputPlot plots the maximum throughput. Each bar is annotated with the percentage of the
// store's capacity that it uses.
func (d *Data) throughputPlot(a arrival) chart.Plot {
	of := a.among(d.part(figure.Ceiling))
	p := d.bars("Maximum throughput, "+a.name(), "triggers per second, p99 under 50 ms", of, nil, figure.CeilingRate)
	for _, s := range of {
		share, there := s.Measures[figure.LimitShare]
		for i := range p.Rows {
			if there && p.Rows[i].Name == d.label(s.Subject) {
				p.Rows[i].Note = fmt.Sprintf("(%s%% of store limit)", chart.Number(share.Median))
			}
		}
	}
	return p
}

// A sweep describes the workload parameter on the x axis of a part's plots, and the measures to
// plot against it.
type sweep struct {
	part  figure.Part
	axis  chart.Axis
	of    func(w figure.Workload) float64
	shown []figure.Measure
}

func sweeps() []sweep {
	runs := []figure.Measure{figure.LateP50, figure.LateP99, figure.PodsCPU, figure.StoreCPU}
	return []sweep{
		{figure.Rate, chart.Axis{Label: "triggers per second", Log: true}, figure.Workload.Rate, append(runs, figure.Missing)},
		{
			figure.Jobs,
			chart.Axis{Label: "jobs", Log: true},
			func(w figure.Workload) float64 { return float64(w.Jobs) },
			[]figure.Measure{figure.PodsMemory, figure.StoreMemory, figure.PodsMemoryAll, figure.IdlePodsCPU, figure.IdleStoreCPU, figure.PutPerSecond, figure.LateP99},
		},
		{
			figure.Pods,
			chart.Axis{Label: "pods"},
			func(w figure.Workload) float64 { return float64(w.Pods) }, append(runs, figure.LeastShare),
		},
		{
			figure.Handler,
			chart.Axis{Label: "handler time, ms"},
			func(w figure.Workload) float64 { return w.HandlerSeconds * 1000 }, append(runs, figure.Missing),
		},
		{
			figure.Payload,
			chart.Axis{Label: "payload, B"},
			func(w figure.Workload) float64 { return float64(w.PayloadBytes) }, append(runs, figure.BytesOut),
		},
	}
}

// lines returns the plots of a sweep for one arrival pattern.
func (d *Data) lines(v sweep, a arrival) []chart.Plot {
	of := a.among(d.part(v.part))
	if v.part != figure.Jobs && len(of) > 0 {
		of = append(of, plottable(a.among(d.part(figure.Base)))...) // the base workload is a point on every line
	}
	return d.linesOf(v, of)
}

// linesOf returns a plot for each measure of the sweep that the summaries have.
func (d *Data) linesOf(v sweep, of []figure.Summary) []chart.Plot {
	var plots []chart.Plot
	for _, m := range v.shown {
		info, _ := figure.Describe(m)
		l := chart.Lines{Title: title(info), X: v.axis, Y: chart.Axis{Label: head(info), Log: v.logarithmic(m)}}
		for _, name := range d.subjects() {
			line := chart.Line{}
			for _, s := range of {
				if x, there := s.Measures[m]; there && s.Subject.String() == name {
					line.Name, line.Series = d.label(s.Subject), d.series(s.Subject)
					line.Points = append(line.Points, chart.Point{X: v.of(s.Workload), Y: x.Median, Low: x.Min, High: x.Max})
				}
			}
			slices.SortFunc(line.Points, func(a, b chart.Point) int {
				if a.X < b.X {
					return -1
				}
				return 1
			})
			if len(line.Points) > 0 {
				l.Lines = append(l.Lines, line)
			}
		}
		if len(l.Lines) > 0 {
			plots = append(plots, l)
		}
	}
	return plots
}

// logarithmic reports whether m is plotted on a logarithmic axis.
func (v sweep) logarithmic(m figure.Measure) bool {
	return v.part == figure.Tasks || m == figure.LateP50 || m == figure.LateP99
}

// title returns the measure's title with its first letter capitalized.
func title(i figure.Info) string { return strings.ToUpper(i.Title[:1]) + i.Title[1:] }

// taskPlots returns the plots of one task workload. A plot is empty if the workload lacks its measure.
func (d *Data) taskPlots(of []figure.Summary) []chart.Plot {
	return []chart.Plot{
		d.bars("Tasks scheduled for later", "tasks per second", of, nil, figure.TasksLater),
		d.bars("Tasks submitted and run", "tasks per second", of, nil, figure.TasksNow),
		d.bars("Waiting tasks drained", "tasks per second", of, nil, figure.TasksDrained),
		d.bars("Tasks enqueued by one goroutine", "tasks per second", of, nil, figure.TasksEnqueued),
		d.bars("Tasks enqueued in batches", "tasks per second", of, nil, figure.TasksBatched),
		d.bars("Delay from submit to start", "p99, ms", of, nil, figure.TaskDelayP99),
	}
}

// plots returns all plots of a part.
func (d *Data) plots(p figure.Part) []chart.Plot {
	all := d.part(p)
	var plots []chart.Plot
	switch p {
	case figure.Daily, figure.Base:
		for _, a := range arrivals(all) {
			plots = append(plots, d.lateness("Lateness, "+a.name(), a.among(all)))
		}
		for _, a := range arrivals(all) {
			plots = append(plots, d.cpu("CPU, "+a.name(), a.among(all)))
		}
	case figure.Ceiling:
		for _, a := range arrivals(all) {
			plots = append(plots, d.throughputPlot(a))
		}
	case figure.Tasks:
		for _, w := range workloads(all) {
			plots = append(plots, d.taskPlots(withWorkload(all, w))...)
		}
		plots = append(plots, d.costPlots()...)
	case figure.TakeOver:
		plots = append(plots, d.bars("Recovery time", "ms from the SIGKILL to the last late start", all, nil, figure.TakeOverMS),
			d.bars("Longest gap between handler starts", "ms", all, nil, figure.GapMS))
	case figure.Stall:
		plots = append(plots, d.bars("Recovery time", "ms from the end of the freeze to the last late start", all, nil, figure.RecoveryMS),
			d.bars("Longest gap between handler starts", "ms", all, nil, figure.GapMS))
	case figure.Limit:
		plots = append(plots, d.bars("Store throughput", "batched compare-and-set changes per second", all, nil, figure.LimitRate),
			d.bars("Latency of a single commit", "p50, ms", all, nil, figure.CommitP50))
	case figure.Rate, figure.Jobs, figure.Pods, figure.Handler, figure.Payload:
		for _, v := range sweeps() {
			if v.part != p {
				continue
			}
			for _, a := range arrivals(all) {
				plots = append(plots, d.lines(v, a)...)
			}
		}
	}
	return plots
}
