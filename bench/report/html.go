package report

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/bench/chart"
	"github.com/belfry-io/belfry/bench/figure"
)

//go:embed report.html
var page string

// A section holds the plots and tables of one part.
type section struct {
	ID, Title, Text string
	Groups          []group
	Tables          []table
}

// A group holds plots that share an arrival pattern.
type group struct {
	Title string
	Plots []template.HTML
}

// WriteHTML writes the report as a self-contained page that uses no scripts, web fonts or network
// requests.
func (d *Data) WriteHTML(out io.Writer) error {
	t, err := template.New("report").Parse(page)
	if err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	var sections []section
	for _, p := range figure.Parts() {
		s, err := d.section(p)
		if err != nil {
			return err
		}
		if len(s.Tables) > 0 {
			sections = append(sections, s)
		}
	}
	err = t.Execute(out, map[string]any{
		"Style": template.CSS(chart.Style()), "Machine": machineText(d.Machine), "Made": d.Made.UTC().Format("2 January 2006, 15:04 UTC"), //nolint:gosec // the style sheet contains no user input
		"Subjects": d.subjectRows(), "Sections": sections, "Notes": d.notes(),
	})
	if err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	return nil
}

func (d *Data) section(p figure.Part) (section, error) {
	s := section{ID: string(p), Title: partTitle(p), Text: partDescription(p)}
	all := d.part(p)
	for _, g := range d.grouped(p, all) {
		var plots []template.HTML
		for _, plot := range g.plots {
			var text bytes.Buffer
			if err := chart.Write(&text, plot); err != nil {
				return s, err
			}
			if text.Len() > 0 {
				plots = append(plots, template.HTML(text.String())) //nolint:gosec // package chart escapes all text
			}
		}
		s.Groups = append(s.Groups, group{Title: g.title, Plots: plots})
	}
	s.Tables = d.tables(p)
	return s, nil
}

type plotGroup struct {
	title string
	plots []chart.Plot
}

// grouped returns the plots of a part. A sweep's plots are grouped by arrival pattern. Other parts
// have one group, because their plot titles name the pattern.
func (d *Data) grouped(p figure.Part, all []figure.Summary) []plotGroup {
	for _, v := range sweeps() {
		if v.part != p {
			continue
		}
		var groups []plotGroup
		for _, a := range arrivals(all) {
			text := a.name()
			groups = append(groups, plotGroup{strings.ToUpper(text[:1]) + text[1:], d.lines(v, a)})
		}
		return groups
	}
	return []plotGroup{{"", d.plots(p)}}
}

// subjectRows returns one table row per subject, with its label, version, store and settings.
func (d *Data) subjectRows() [][]string {
	var rows [][]string
	for _, s := range d.Summaries {
		name := d.label(s.Subject)
		at := slices.IndexFunc(rows, func(r []string) bool { return r[0] == name })
		if at < 0 {
			rows = append(rows, []string{name, "", "", ""})
			at = len(rows) - 1
		}
		if s.Subject.StoreIs == "" && rows[at][1] != "" {
			continue
		}
		var settings []string
		for _, f := range s.Subject.Settings {
			value := f.Value
			if value == "" {
				value = `""`
			}
			settings = append(settings, f.Name+" "+value)
		}
		rows[at] = []string{name, strings.TrimSpace(s.Subject.Name + " " + s.Subject.Version), s.Subject.StoreIs, strings.Join(settings, ", ")}
	}
	return rows
}

// partDescription explains how a part was measured.
func partDescription(p figure.Part) string {
	switch p {
	case figure.Daily:
		return "Jobs that fire at most once a minute are claimed at their fire time by default, so their lateness includes a commit. Each burst consists of different daily cron jobs with default options."
	case figure.Base:
		return "Every system runs the same jobs, and belfry claims them ahead of their fire times. Lateness is the time from a fire time to the start of its handler. Values are medians of the repeated runs, and the tables also show the range."
	case figure.Rate:
		return "The number of jobs grows while the interval stays the same. A line ends at the rate at which the system missed triggers."
	case figure.Jobs:
		return "The jobs are first stored with no fire time due, to measure memory and idle load. They then fire at the base rate, so the interval grows with the number of jobs."
	case figure.Pods, figure.Handler, figure.Payload:
		return "All other parameters are the same as in the base workload."
	case figure.Ceiling:
		return "Maximum throughput is the highest trigger rate with no missing or duplicate executions and p99 lateness under 50 ms. belfry claims these jobs ahead. The search aims for a precision of 15%, and the notes give the lowest rate that failed. The percentage compares the write rate at that throughput with the rate that the store reaches without a scheduler."
	case figure.Tasks:
		return "The first pod submits tasks from 64 goroutines, with one call for each task. All pods run the tasks with an empty handler. The delay from submit to start is measured at a steady rate. The handlers count missing and duplicate executions. Named workloads, such as drain and network, differ as described in bench/README.md."
	case figure.TakeOver:
		return "One pod is killed with SIGKILL. On embedded Raft with three or more voters, the killed pod is the leader. A start counts as late if it is delayed by more than 250 ms."
	case figure.Stall:
		return "The server process is suspended with SIGSTOP and resumed with SIGCONT. In an etcd or Raft cluster, the leader is suspended."
	case figure.Limit:
		return "One process per pod sends batches of compare-and-set changes directly to the store. The result is the best of three batch sizes. Commit latency is measured with sequential single changes."
	}
	return ""
}
