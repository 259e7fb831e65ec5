package democmd

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/cli/internal/output"
)

// A view is a snapshot of the demo's live view.
type view struct {
	title    string
	left     string  // status text, such as "17s left"
	done     float64 // fraction of the time that has elapsed, 0 to 1
	runs     int
	failed   int
	p50, p99 time.Duration // start latency of recent runs
	members  bool          // whether the pods form their own Raft cluster
	leader   string        // name of the pod that is the Raft leader; empty if there is none
	pods     []viewPod
	note     string // most recent log line
}

type viewPod struct {
	name   string
	role   string // leader, voter or non-voter; empty until it is known
	runs   int
	recent []viewRun // newest first
}

type viewRun struct {
	job    string
	fire   time.Time
	late   time.Duration
	failed bool
}

// lateRun is the start latency at which a run is highlighted.
const lateRun = 50 * time.Millisecond

// A style is the ANSI SGR code for a span of text.
type style string

const (
	asIs   style = ""
	strong style = "1"
	faint  style = "2"
	good   style = "32"
	warn   style = "33"
	bad    style = "31"
)

type span struct {
	text string
	sgr  style
}

// render returns the lines of the view, truncated to the given width and height.
func render(v *view, width, height int, colours bool) []string {
	head := [][]span{
		{{v.title, strong}},
		{},
		progress(v, width),
		figures(v),
		{},
		columns(v),
	}
	pods := podLines(v, width)
	var tail [][]span
	if v.note != "" {
		tail = [][]span{{}, {{v.note, warn}}}
	}
	if room := max(1, height-len(head)-len(tail)); len(pods) > room {
		more := len(pods) - room + 1
		pods = append(pods[:room-1], []span{{fmt.Sprintf("and %d more pods", more), faint}})
	}
	all := append(append(head, pods...), tail...)
	all = all[:min(len(all), max(1, height))]
	lines := make([]string, len(all))
	for i, l := range all {
		lines[i] = paint(l, width, colours)
	}
	return lines
}

// progress returns a progress bar followed by the remaining time.
func progress(v *view, width int) []span {
	const widest = 40
	size := max(0, min(widest, width-len(v.left)-2))
	full := int(v.done*float64(size) + 0.5)
	full = max(0, min(size, full))
	return []span{{strings.Repeat("█", full), good}, {strings.Repeat("░", size-full), faint}, {"  " + v.left, asIs}}
}

func figures(v *view) []span {
	line := []span{{output.Plural(v.runs, "execution"), asIs}}
	if v.failed > 0 {
		line = append(line, span{", " + strconv.Itoa(v.failed) + " failed", bad})
	}
	if v.runs > 0 {
		line = append(line, span{fmt.Sprintf(", late by %v (p50), %v (p99)", roundLatency(v.p50), roundLatency(v.p99)), asIs})
	}
	if v.members {
		if v.leader == "" {
			return append(line, span{"; no Raft leader", bad})
		}
		line = append(line, span{"; " + v.leader + " is the Raft leader", asIs})
	}
	return line
}

// Column widths. Longer names are truncated.
const (
	widestName = 24
	roleWidth  = 9
	runsWidth  = 4
)

func columns(v *view) []span {
	text := pad("POD", nameWidth(v))
	if v.members {
		text += "  " + pad("MEMBER", roleWidth)
	}
	return []span{{text + "  " + "RUNS" + "  " + "LATEST", faint}}
}

func podLines(v *view, width int) [][]span {
	lines := make([][]span, 0, len(v.pods))
	for i := range v.pods {
		p := &v.pods[i]
		line := []span{{pad(p.name, nameWidth(v)), asIs}}
		if v.members {
			sgr := asIs
			if p.role == "leader" {
				sgr = good
			}
			line = append(line, span{"  " + pad(cmp.Or(p.role, "-"), roleWidth), sgr})
		}
		line = append(line, span{fmt.Sprintf("  %*d", runsWidth, p.runs), asIs})
		lines = append(lines, append(line, recent(p, width-length(line))...))
	}
	return lines
}

// recent returns as many of a pod's latest runs as fit in width. It never truncates a run, because
// a truncated duration would read as a different value.
func recent(p *viewPod, width int) []span {
	var all []span
	for _, r := range p.recent {
		run := []span{{"  " + output.Cell(r.job), asIs}, {" " + r.fire.UTC().Format("15:04:05"), faint}, outcome(r)}
		if width -= length(run); width < 0 {
			break
		}
		all = append(all, run...)
	}
	return all
}

func length(line []span) int {
	n := 0
	for _, s := range line {
		n += utf8.RuneCountInString(s.text)
	}
	return n
}

func outcome(r viewRun) span {
	switch {
	case r.failed:
		return span{" failed", bad}
	case r.late >= lateRun:
		return span{" +" + roundLatency(r.late).String(), warn}
	}
	return span{" +" + roundLatency(r.late).String(), good}
}

func nameWidth(v *view) int {
	width := len("POD")
	for i := range v.pods {
		width = max(width, utf8.RuneCountInString(v.pods[i].name))
	}
	return min(width, widestName)
}

// pad truncates or pads text to width.
func pad(text string, width int) string { return fmt.Sprintf("%-*.*s", width, width, text) }

// roundLatency rounds a latency to a precision that is above the measurement noise.
func roundLatency(d time.Duration) time.Duration {
	if d < 10*time.Millisecond {
		return d.Round(100 * time.Microsecond)
	}
	return d.Round(time.Millisecond)
}

// paint colours a line and truncates it to width, so that the terminal never wraps it.
func paint(line []span, width int, colours bool) string { //nolint:revive // colours mirrors NO_COLOR
	var out strings.Builder
	for _, s := range line {
		text := []rune(s.text)
		if len(text) > width {
			text = text[:width]
		}
		width -= len(text)
		if colours && s.sgr != asIs && len(text) > 0 {
			fmt.Fprintf(&out, "\x1b[%sm%s\x1b[0m", s.sgr, string(text))
		} else {
			out.WriteString(string(text))
		}
	}
	return strings.TrimRight(out.String(), " ")
}
