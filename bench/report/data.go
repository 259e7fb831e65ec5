package report

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// Data holds the results that a report shows.
type Data struct {
	Made      time.Time
	Machine   figure.Machine
	Figures   []figure.Figure
	Summaries []figure.Summary
	Notes     []string // warnings about the input files
}

// Of returns the [Data] for a report by merging one or more result files. The report takes its date
// and machine description from the first file. If a later file comes from a different machine, the
// report includes a warning.
func Of(files ...*figure.File) *Data {
	d := &Data{Made: files[0].Made, Machine: files[0].Machine}
	for i, f := range files {
		d.Figures = append(d.Figures, f.Figures...)
		if m := f.Machine; i > 0 && differentMachine(m, d.Machine) {
			d.Notes = append(d.Notes, fmt.Sprintf("some results were measured on a different machine (%s) and are not comparable", machineText(m)))
		}
	}
	d.Summaries = figure.Summarize(d.Figures)
	return d
}

// differentMachine reports whether a and b differ. It ignores the CPU model and memory size unless
// both machines report them.
func differentMachine(a, b figure.Machine) bool {
	return a.Cores != b.Cores || a.OS != b.OS || a.CPU != b.CPU && a.CPU != "" && b.CPU != "" || a.Memory != b.Memory && a.Memory > 0 && b.Memory > 0
}

// machineText returns a one-line description of m.
func machineText(m figure.Machine) string {
	text := fmt.Sprintf("%d cores", m.Cores)
	if m.CPU != "" {
		text += " of " + m.CPU
	}
	if m.Memory > 0 {
		text += fmt.Sprintf(", %.0f GiB", float64(m.Memory)/(1<<30))
	}
	text += ", " + m.OS
	if m.Kernel != "" {
		text += " " + m.Kernel
	}
	text += ", " + m.Go
	if m.DiskSyncMS > 0 {
		text += ", disk sync " + quantity(m.DiskSyncMS, "ms")
	}
	return text
}

// shortMachineText is like machineText without the kernel, for places with little room.
func (d *Data) shortMachineText() string {
	m := d.Machine
	m.Kernel = ""
	return machineText(m)
}

// part returns the summaries that belong to p.
func (d *Data) part(p figure.Part) []figure.Summary {
	var all []figure.Summary
	for _, s := range d.Summaries {
		if s.Part == p {
			all = append(all, s)
		}
	}
	return all
}

// subjects returns the names of all subjects in order of first appearance.
func (d *Data) subjects() []string {
	var names []string
	for _, s := range d.Summaries {
		if n := s.Subject.String(); !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	return names
}

// An arrival is true if fire times are spread evenly, and false if all jobs fire together.
type arrival bool

func (a arrival) name() string {
	if a {
		return "spread evenly"
	}
	return "all firing together"
}

// among returns the summaries that have arrival pattern a.
func (a arrival) among(of []figure.Summary) []figure.Summary {
	var all []figure.Summary
	for _, s := range of {
		if arrival(s.Workload.Spread) == a {
			all = append(all, s)
		}
	}
	return all
}

// arrivals returns the arrival patterns that occur in the summaries.
func arrivals(of []figure.Summary) []arrival {
	var found []arrival
	for _, a := range []arrival{false, true} {
		if len(a.among(of)) > 0 {
			found = append(found, a)
		}
	}
	return found
}

// workloads returns the distinct workloads in order of first appearance.
func workloads(of []figure.Summary) []figure.Workload {
	var all []figure.Workload
	for _, s := range of {
		if !slices.Contains(all, s.Workload) {
			all = append(all, s.Workload)
		}
	}
	return all
}

// withWorkload returns the summaries whose workload is w.
func withWorkload(of []figure.Summary, w figure.Workload) []figure.Summary {
	var all []figure.Summary
	for _, s := range of {
		if s.Workload == w {
			all = append(all, s)
		}
	}
	return all
}

// plottable returns the summaries that can share a plot: one per subject, each with a workload
// comparable to the first summary's. Tables show all summaries.
func plottable(of []figure.Summary) []figure.Summary {
	var all []figure.Summary
	for _, s := range of {
		again := slices.ContainsFunc(all, func(x figure.Summary) bool { return x.Subject.String() == s.Subject.String() })
		if !again && comparableWorkload(s.Workload) == comparableWorkload(of[0].Workload) {
			all = append(all, s)
		}
	}
	return all
}

// comparableWorkload returns w without the settings that may differ within a plot: concurrency and
// the measurement durations.
func comparableWorkload(w figure.Workload) figure.Workload {
	w.Concurrency, w.WarmupSeconds, w.WindowSeconds, w.IdleSeconds = 0, 0, 0, 0
	return w
}
