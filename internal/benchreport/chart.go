package benchreport

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/bench/figure"
)

// chart returns an SVG image that compares the systems by the lateness, maximum throughput and CPU use
// of jobs, and by the throughput and delay of tasks. It shows the workload in which all jobs fire
// together if that was measured, and otherwise the one with evenly spread fire times.
func (r *Report) chart() string {
	base := filter(r.part(figure.Base), summary.measured)
	if len(base) == 0 {
		return drawSVG("No results for the base workload", []string{machineText(r.File.Machine)})
	}
	if together := bursts(base); len(together) > 0 {
		base = together
	}
	title := "belfry on several stores"
	if _, others := firstPerSubject(base); len(others) > 0 {
		title = "belfry compared with other Go schedulers"
	}
	return drawSVG(title, r.footnote(base[0].workload), r.jobsPanel(base), r.tasksPanel())
}

func (r *Report) jobsPanel(base []summary) panel {
	w := base[0].workload
	load, rate := number(float64(w.Jobs))+" jobs due at once", "burst"
	daily, searches := r.part(figure.Daily), bursts(r.part(figure.Ceiling))
	if w.Spread {
		load, rate = number(w.Rate())+" triggers/s", "trigger"
		daily, searches = nil, evenlySpread(r.part(figure.Ceiling))
	}
	lateness := func(s summary) bar {
		b := delayBar(s, figure.LateP99)
		if byDefault := summaryOf(daily, s.subject); byDefault.measured() {
			ahead := b.label
			b = delayBar(byDefault, figure.LateP99)
			b.label += " (ahead: " + ahead + ")"
		}
		return b
	}
	maximum := func(s summary) bar {
		search := summaryOf(searches, s.subject)
		b := measureBar(search, figure.CeilingRate, rateLabel)
		if search.measured() && s.isBelfry() {
			b.label += " (ahead)"
		}
		return b
	}
	cpu := func(s summary) bar {
		return measureBar(s, figure.PodsCPU, func(seconds float64) string { return number(math.Round(1000 * seconds)) })
	}
	return newPanel(base,
		column{[]string{"p99 lateness of", load}, "ms; lower is better", lateness},
		column{[]string{"Highest " + rate + " rate with", fmt.Sprintf("p99 lateness under %d ms", figure.HeldP99)}, "triggers/s; higher is better", maximum},
		column{[]string{"CPU of pods and store", "per 1,000 triggers"}, "ms; lower is better", cpu})
}

// tasksPanel returns the results of the mixed workload.
func (r *Report) tasksPanel() panel {
	tasks := r.taskLoad("")
	rate := func(s summary) bar { return measureBar(s, figure.TasksNow, rateLabel) }
	delay := func(s summary) bar { return delayBar(s, figure.TaskDelayP99) }
	return newPanel(tasks,
		column{[]string{"Tasks submitted and run"}, "tasks/s; higher is better", rate},
		column{[]string{"p99 from submit to start"}, fmt.Sprintf("ms at %s tasks/s; lower is better", number(firstWorkload(tasks).Rate())), delay})
}

func newPanel(of []summary, columns ...column) panel {
	return panel{rows: slices.Concat(firstPerSubject(of)), columns: columns}
}

func storeName(s summary) string { return cmp.Or(storeLabel(s.subject), "no store") }

func measureBar(s summary, m figure.Measure, label func(float64) string) bar {
	v, ok := s.mainValue(m)
	if !ok {
		return bar{label: "not measured"}
	}
	return bar{value: v, label: label(v)}
}

func rateLabel(v float64) string { return number(threeDigits(v)) }

// delayBar returns the bar for a delay. Its label also shows missing and duplicate executions, which
// the delay does not reflect.
func delayBar(s summary, delay figure.Measure) bar {
	return measureBar(s, delay, func(ms float64) string {
		label := strconv.FormatFloat(ms, 'f', 1, 64)
		if ms >= 100 {
			label = number(math.Round(ms))
		}
		parts := []string{label}
		for _, m := range []figure.Measure{figure.Missing, figure.Duplicates} {
			if n := s.spread(m).median; n > 0 {
				info, _ := figure.Describe(m)
				parts = append(parts, fmt.Sprintf("%.3g%% %s", 100*n/s.spread(figure.Expected).median, info.Title))
			}
		}
		return strings.Join(parts, ", ")
	})
}

// footnote returns the lines below the chart, which describe the workload, the machine and the method.
func (r *Report) footnote(w figure.Workload) []string {
	var lines []string
	figures := "The figures for jobs"
	if !w.Spread && slices.ContainsFunc(r.part(figure.Daily), summary.measured) {
		lines = append(lines, "belfry's first lateness figure is for daily jobs with the default claim, which happens at the fire time.")
		figures = "The other figures for jobs"
	}
	lines = append(lines,
		fmt.Sprintf("%s use an interval of %gs, %s, and belfry claims those jobs ahead of the fire time.", figures, w.EverySeconds, w.ArrivalText()),
		fmt.Sprintf("%s and the store share one machine: %s. %s.", w.PodsText(), machineText(r.File.Machine), r.File.Made.UTC().Format("2 January 2006")))
	if _, most := r.noisyRuns(); most > 0 {
		lines = append(lines, fmt.Sprintf("Other programs used up to %.0f%% of the machine's CPU, so these results understate performance.", most))
	}
	return lines
}
