package democmd

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/cli/internal/execlog"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

const (
	recentRuns = 16   // runs kept per pod for the view
	recentLate = 4096 // latency samples kept for the percentiles
	heldLines  = 200  // log lines buffered until the terminal is restored
)

// A liveStats collects the data for the live view. Its methods are safe for concurrent use.
type liveStats struct {
	mu       sync.Mutex
	v        view
	index    map[string]int // index into v.pods, keyed by pod name
	from, to time.Time      // period in which the jobs fire; zero until it is known
	phase    string         // shown in place of the remaining time until the period is known
	late     []time.Duration
	at       int // next write position in the ring buffer late
	held     []string
	after    io.Writer // receives log lines after the view has closed; nil until then
}

func newLiveStats(title string, pods []string, members bool) *liveStats {
	l := &liveStats{v: view{title: title, members: members}, index: map[string]int{}, phase: "starting"}
	for i, name := range pods {
		l.index[name] = i
		l.v.pods = append(l.v.pods, viewPod{name: name})
	}
	return l
}

func (l *liveStats) recordRun(r execution) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.v.runs++
	if r.err != nil {
		l.v.failed++
	}
	if len(l.late) < recentLate {
		l.late = append(l.late, r.late)
	} else {
		l.late[l.at%recentLate] = r.late
	}
	l.at++
	i, ok := l.index[r.pod]
	if !ok {
		return
	}
	p := &l.v.pods[i]
	p.runs++
	p.recent = slices.Insert(p.recent, 0, viewRun{job: r.job, fire: r.fire, late: r.late, failed: r.err != nil})
	p.recent = p.recent[:min(len(p.recent), recentRuns)]
}

func (l *liveStats) window(w execlog.Window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.from, l.to, l.phase = w.From, w.To, ""
}

func (l *liveStats) roles(leader string, roles map[string]string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.v.leader = leader
	for i := range l.v.pods {
		l.v.pods[i].role = roles[l.v.pods[i].name]
	}
}

// message shows text in the view and buffers it until the terminal is restored.
func (l *liveStats) message(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.after != nil {
		fmt.Fprintln(l.after, text)
		return
	}
	if len(l.held) < heldLines {
		l.held = append(l.held, text)
	}
	l.v.note = output.Cell(text)
}

// Write implements [io.Writer] for the log. It relies on slog handlers writing whole lines.
func (l *liveStats) Write(b []byte) (int, error) {
	l.message(string(bytes.TrimRight(b, "\n")))
	return len(b), nil
}

// release writes the buffered lines to the given writer and sends all later lines there directly.
func (l *liveStats) release(to io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.held {
		fmt.Fprintln(to, line)
	}
	l.held, l.after = nil, to
}

// view returns a snapshot of the live view.
func (l *liveStats) view(now time.Time) *view {
	l.mu.Lock()
	defer l.mu.Unlock()
	v := l.v
	v.pods = slices.Clone(v.pods)
	for i := range v.pods {
		v.pods[i].recent = slices.Clone(v.pods[i].recent)
	}
	v.p50, v.p99 = percentile.Of(l.late, 50), percentile.Of(l.late, 99)
	v.left = l.phase
	switch {
	case l.to.IsZero():
	case now.Before(l.from):
		v.left = fmt.Sprintf("begins in %v", wholeSeconds(l.from.Sub(now)))
	case now.Before(l.to):
		v.done = float64(now.Sub(l.from)) / float64(l.to.Sub(l.from))
		v.left = fmt.Sprintf("%v left", wholeSeconds(l.to.Sub(now)))
	default:
		v.done, v.left = 1, "ends"
	}
	return &v
}

// wholeSeconds rounds d up to whole seconds, so that "0s left" never appears early.
func wholeSeconds(d time.Duration) time.Duration {
	return (d + time.Second - 1).Truncate(time.Second)
}
