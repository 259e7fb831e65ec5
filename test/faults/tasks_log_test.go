package faults_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

// A podLog is the task log of one pod process.
type podLog struct {
	name   string
	reader *runlog.Reader
	killed bool     // the process ended with SIGKILL
	lost   []string // sessions that the pod reported as lost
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
		lines, err := p.reader.Next()
		for i := 0; i < len(lines) && err == nil; i++ {
			err = l.add(p, &lines[i])
		}
		if err != nil {
			t.Fatalf("log of %s: %v", p.name, err)
		}
	}
}

func (l *taskLedger) add(p *podLog, line *runlog.Line) error {
	if line.Trigger.Job == "" { // a line about a session
		return nil
	}
	n, err := strconv.Atoi(strings.TrimPrefix(line.Trigger.Job, core.TaskID("task", "")))
	if err != nil {
		return err
	}
	at := line.Time.UnixNano()
	p.last = max(p.last, at)
	if line.Step == runlog.Start {
		l.tasks[n] = append(l.tasks[n], execution{pod: p, session: line.Session, attempt: line.Attempt, start: at})
		return nil
	}
	i := slices.IndexFunc(l.tasks[n], func(x execution) bool { return x.pod == p && x.attempt == line.Attempt })
	switch {
	case i < 0:
		return fmt.Errorf("attempt %d of task %d did not start on this pod", line.Attempt, n)
	case line.Step == runlog.Stored:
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
				if err := l.add(p, shortLine(line)); err != nil {
					t.Fatal(err)
				}
			}
		}
		if got := strings.Join(l.check().problems, "; "); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// shortLine parses the notation "STEP JOB ATTEMPT SECOND [SESSION [UPSTREAM]]" of the verdicts' tests.
func shortLine(text string) *runlog.Line {
	f := append(strings.Fields(text), "", "")
	attempt, _ := strconv.Atoi(f[2])
	second, _ := strconv.ParseInt(f[3], 10, 64)
	at := time.Unix(second, 0)
	return &runlog.Line{
		Step: runlog.Step(f[0]), Time: at, Trigger: core.Trigger{Job: f[1]}, Attempt: attempt, Session: f[4], Token: uint64(attempt), Claimed: at, //nolint:gosec // attempts are positive
		After: core.Trigger{Job: f[5]},
	}
}
