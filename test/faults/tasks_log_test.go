package faults_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A podLog is the task log of one pod process. test/faultpod describes the format.
type podLog struct {
	name   string
	file   *os.File
	killed bool     // the process ended with SIGKILL
	lost   []string // sessions that the pod reported as lost
	rest   []byte   // an incomplete last line
	last   int64    // time of the latest line
}

// An execution is one start of a task's handler.
type execution struct {
	pod     *podLog
	session string
	attempt int
	start   int64
	ended   bool // the handler returned
	stored  bool // the store confirmed the success
}

// lapsed reports whether the pod lost the session under which x started.
func (x execution) lapsed() bool { return slices.Contains(x.pod.lost, x.session) }

// A taskLedger holds the executions of each task, according to the pods' logs.
type taskLedger struct {
	logs     []*podLog
	tasks    [][]execution // indexed by task number
	finished int           // tasks whose handler has returned at least once
}

// follow reads the new lines of all logs.
func (l *taskLedger) follow(t *testing.T) {
	t.Helper()
	for _, p := range l.logs {
		text, err := io.ReadAll(p.file)
		if err != nil {
			t.Fatal(err)
		}
		text = slices.Concat(p.rest, text)
		end := bytes.LastIndexByte(text, '\n') + 1
		p.rest = slices.Clone(text[end:])
		for line := range strings.Lines(string(text[:end])) {
			if err := l.add(p, line); err != nil {
				t.Fatalf("log of %s: %q: %v", p.name, line, err)
			}
		}
	}
}

func (l *taskLedger) add(p *podLog, line string) error {
	f := strings.Fields(line)
	want := 4
	if strings.HasPrefix(line, "start ") {
		want = 5
	}
	if len(f) != want {
		return fmt.Errorf("the line has %d fields", len(f))
	}
	n, errTask := strconv.Atoi(strings.TrimPrefix(f[1], core.TaskID("task", "")))
	attempt, errAttempt := strconv.Atoi(f[2])
	at, errTime := strconv.ParseInt(f[3], 10, 64)
	if err := cmp.Or(errTask, errAttempt, errTime); err != nil {
		return err
	}
	p.last = max(p.last, at)
	if f[0] == "start" {
		l.tasks[n] = append(l.tasks[n], execution{pod: p, session: f[4], attempt: attempt, start: at})
		return nil
	}
	i := slices.IndexFunc(l.tasks[n], func(x execution) bool { return x.pod == p && x.attempt == attempt })
	switch {
	case i < 0:
		return fmt.Errorf("attempt %d did not start on this pod", attempt)
	case f[0] == "stored":
		l.tasks[n][i].stored = true
	default:
		if !slices.ContainsFunc(l.tasks[n], func(x execution) bool { return x.ended }) {
			l.finished++
		}
		l.tasks[n][i].ended = true
	}
	return nil
}

// A taskVerdict is the result of checking a ledger.
type taskVerdict struct {
	problems  []string
	repeated  int           // executions beyond the first of each task
	unstarted int           // tasks whose first attempt was claimed but never started
	oldest    time.Duration // longest time from an interrupted start to the last line of its pod
}

// check verifies that every task ran to its end, and that a task ran again only if the pod of its
// previous attempt was killed or lost that attempt's session.
func (l *taskLedger) check() taskVerdict {
	var v taskVerdict
	for n, runs := range l.tasks {
		slices.SortFunc(runs, func(a, b execution) int {
			return cmp.Or(cmp.Compare(a.attempt, b.attempt), cmp.Compare(a.start, b.start))
		})
		if !slices.ContainsFunc(runs, func(x execution) bool { return x.ended }) {
			v.problems = append(v.problems, fmt.Sprintf("task %d was lost after %d starts", n, len(runs)))
			continue
		}
		if runs[0].attempt > 1 {
			v.unstarted++
		}
		for i, again := range runs[1:] {
			before := runs[i]
			v.repeated++
			if !before.lapsed() {
				v.oldest = max(v.oldest, time.Duration(before.pod.last-before.start))
			}
			if why := before.forbids(again); why != "" {
				v.problems = append(v.problems, fmt.Sprintf("task %d ran on %s (attempt %d) and %v later on %s (attempt %d), although %s",
					n, before.pod.name, before.attempt, time.Duration(again.start-before.start), again.pod.name, again.attempt, why))
			}
		}
	}
	return v
}

// forbids returns the reason why next must not follow x, or "" if it may.
func (x execution) forbids(next execution) string {
	switch {
	case x.stored:
		return "its success was stored"
	case next.attempt <= x.attempt:
		return "the attempt number did not increase"
	case x.lapsed():
		return "" // the other pods had to treat a stalled pod as dead
	case !x.pod.killed:
		return "the first pod was not killed"
	case next.start <= x.pod.last:
		return "the first pod was still alive"
	}
	return ""
}

// TestTaskLedger checks that the ledger accepts a repeat after a kill or a lost session, and
// reports every other repeat and every loss.
func TestTaskLedger(t *testing.T) {
	t.Parallel()
	const second = "start task~0 2 20 s1\nend task~0 2 21\n"
	for _, c := range []struct{ killed, drained, lapsed, other, want string }{
		{killed: "start task~0 1 10 s1\n", other: second},
		{killed: "start task~0 1 10 s1\nend task~0 1 11\n", other: second},
		{lapsed: "start task~0 1 25 s1\nend task~0 1 30\n", other: second},
		{lapsed: "start task~0 2 10 s1\n", other: second, want: "did not increase"},
		{lapsed: "start task~0 1 10 s1\nend task~0 1 11\nstored task~0 1 12\n", other: second, want: "its success was stored"},
		{lapsed: "start task~0 1 10 s2\nend task~0 1 11\n", other: second, want: "was not killed"},
		{want: "lost after 0 starts"},
		{killed: "start task~0 1 10 s1\n", want: "lost after 1 starts"},
		{killed: "start task~0 1 10 s1\nend task~0 1 11\nstored task~0 1 12\n", other: second, want: "its success was stored"},
		{drained: "start task~0 1 10 s1\n", other: second, want: "was not killed"},
		{killed: "start task~0 1 10 s1\nend task~0 1 30\n", other: second, want: "was still alive"},
		{killed: "start task~0 2 10 s1\n", other: second, want: "did not increase"},
	} {
		l := &taskLedger{tasks: make([][]execution, 1)}
		for p, text := range map[*podLog]string{{name: "a", killed: true}: c.killed, {name: "b"}: c.drained, {name: "c"}: c.other, {name: "d", lost: []string{"s1"}}: c.lapsed} {
			for line := range strings.Lines(text) {
				if err := l.add(p, line); err != nil {
					t.Fatal(err)
				}
			}
		}
		if got := strings.Join(l.check().problems, "; "); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
