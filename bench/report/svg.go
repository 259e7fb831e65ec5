package report

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/bench/chart"
	"github.com/belfry-io/belfry/bench/figure"
)

// othersColor is the grey used for all schedulers other than belfry.
const othersColor = chart.Colors - 1

// WriteSVG writes a standalone chart that compares the systems by the lateness, maximum throughput
// and CPU use of jobs, and by the throughput and delay of tasks. The chart shows the workload in which
// all jobs fire at the same time. If that workload was not measured, the chart shows the workload with
// evenly spread fire times.
func (d *Data) WriteSVG(out io.Writer) error {
	base := measured(d.part(figure.Base))
	if len(base) == 0 {
		return chart.WriteFile(out, "No results for the base workload", machineText(d.Machine), 1)
	}
	a := arrivals(base)[0]
	base = a.among(base)
	title := "belfry on several stores"
	if _, others := firstPerSubject(base); len(others) > 0 {
		title = "belfry compared with other Go schedulers"
	}
	return chart.WriteFile(out, title, d.footnote(base[0].Workload, a), 1, d.jobsBoard(base, a), d.tasksBoard())
}

// newBoard returns a board with a row for each subject of the summaries.
func newBoard(heads []chart.Head, of []figure.Summary, cells func(figure.Summary) []chart.Cell) chart.Board {
	board := chart.Board{Heads: heads}
	own, others := firstPerSubject(of)
	for i, s := range slices.Concat(own, others) {
		e := chart.Entry{Name: s.Subject.Name, Text: cmp.Or(storeLabel(s.Subject), "no store"), Apart: i > 0 && i == len(own), Cells: cells(s)}
		if i >= len(own) {
			e.Series = othersColor
		}
		board.Rows = append(board.Rows, e)
	}
	return board
}

func (d *Data) jobsBoard(base []figure.Summary, a arrival) chart.Board {
	w := base[0].Workload
	load, rate := number(float64(w.Jobs))+" jobs due at once", "burst"
	daily := measured(d.part(figure.Daily))
	if a {
		load, rate, daily = number(w.Rate())+" triggers/s", "trigger", nil
	}
	heads := []chart.Head{
		{Title: "p99 lateness of\n" + load, Text: "ms; lower is better"},
		{Title: fmt.Sprintf("Highest %s rate with\np99 lateness under %d ms", rate, figure.HeldP99), Text: "triggers/s; higher is better"},
		{Title: "CPU of pods and store\nper 1,000 triggers", Text: "ms; lower is better"},
	}
	return newBoard(heads, base, func(s figure.Summary) []chart.Cell {
		search, searched := summaryOf(a.among(d.part(figure.Ceiling)), s.Subject)
		maximum := rateCell(search, figure.CeilingRate)
		if searched && s.Subject.Name == figure.Belfry {
			maximum.Label += " (ahead)"
		}
		late := delayCell(s, figure.LateP99)
		if byDefault, there := summaryOf(daily, s.Subject); there {
			ahead := late.Label
			late = delayCell(byDefault, figure.LateP99)
			late.Label += " (ahead: " + ahead + ")"
		}
		return []chart.Cell{late, maximum, cpuCell(s)}
	})
}

// tasksBoard returns the results of the mixed workload, or an empty board if there are none.
func (d *Data) tasksBoard() chart.Board {
	tasks := measured(d.taskLoad(""))
	heads := []chart.Head{
		{Title: "Tasks submitted and run", Text: "tasks/s; higher is better"},
		{Title: "p99 from submit to start", Text: fmt.Sprintf("ms at %s tasks/s; lower is better", number(firstWorkload(tasks).Rate()))},
	}
	return newBoard(heads, tasks, func(s figure.Summary) []chart.Cell {
		return []chart.Cell{rateCell(s, figure.TasksNow), delayCell(s, figure.TaskDelayP99)}
	})
}

// summaryOf returns the subject's first summary that has results.
func summaryOf(all []figure.Summary, subject figure.Subject) (figure.Summary, bool) {
	for _, s := range measured(all) {
		if s.Subject.String() == subject.String() {
			return s, true
		}
	}
	return figure.Summary{}, false
}

// firstPerSubject returns the first summary of each subject, split into belfry and other
// schedulers.
func firstPerSubject(of []figure.Summary) (own, others []figure.Summary) {
	seen := map[string]bool{}
	for _, s := range of {
		name := s.Subject.String()
		switch {
		case seen[name]:
		case s.Subject.Name == figure.Belfry:
			own = append(own, s)
		default:
			others = append(others, s)
		}
		seen[name] = true
	}
	return own, others
}

// notMeasured is the label shown in place of a missing bar.
const notMeasured = "not measured"

func rateCell(s figure.Summary, m figure.Measure) chart.Cell {
	v, there := s.Measures[m]
	if !there {
		return chart.Cell{Label: notMeasured}
	}
	return chart.Cell{Value: v.Median, Label: number(threeDigits(v.Median))}
}

// threeDigits rounds v to three significant digits, because a throughput search is no more precise
// than that.
func threeDigits(v float64) float64 {
	if v < 1000 {
		return math.Round(v)
	}
	unit := math.Pow(10, math.Floor(math.Log10(v))-2)
	return math.Round(v/unit) * unit
}

// delayCell returns the bar for a delay. Its label also shows missing and duplicate executions, which
// the delay does not reflect.
func delayCell(s figure.Summary, delay figure.Measure) chart.Cell {
	v, there := s.Measures[delay]
	if !there {
		return chart.Cell{Label: notMeasured}
	}
	parts := []string{tenths(v.Median)}
	for _, m := range []figure.Measure{figure.Missing, figure.Duplicates} {
		if n := s.Measures[m].Median; n > 0 {
			info, _ := figure.Describe(m)
			parts = append(parts, fmt.Sprintf("%s%% %s", chart.Number(100*n/s.Measures[figure.Expected].Median), info.Title))
		}
	}
	return chart.Cell{Value: v.Median, Label: strings.Join(parts, ", ")}
}

// tenths formats milliseconds with one decimal place, or with none from 100 ms up.
func tenths(ms float64) string {
	if ms >= 100 {
		return number(math.Round(ms))
	}
	return strconv.FormatFloat(ms, 'f', 1, 64)
}

func cpuCell(s figure.Summary) chart.Cell {
	v, there := s.Measures[figure.PodsCPU]
	if !there {
		return chart.Cell{Label: notMeasured}
	}
	ms := 1000 * (v.Median + s.Measures[figure.StoreCPU].Median)
	return chart.Cell{Value: ms, Label: number(math.Round(ms))}
}

// footnote returns the text below the chart, which describes the workload, the machine and the
// method.
func (d *Data) footnote(w figure.Workload, a arrival) string {
	text, figures := "", "The figures for jobs"
	if !bool(a) && len(measured(d.part(figure.Daily))) > 0 {
		text = "belfry's first lateness figure is for daily jobs with the default claim, which happens at the fire time.\n"
		figures = "The other figures for jobs"
	}
	text += fmt.Sprintf("%s use an interval of %gs, %s, and belfry claims those jobs ahead of the fire time.\n", figures, w.EverySeconds, a.name())
	text += fmt.Sprintf("%d pods and the store share one machine: %s. %s", w.Pods, d.shortMachineText(), d.Made.UTC().Format("2 January 2006"))
	if _, most := d.noisyRuns(); most > 0 {
		text += fmt.Sprintf(".\nOther programs used up to %.0f%% of the machine's CPU, so these results understate performance", most)
	}
	return text + "."
}
