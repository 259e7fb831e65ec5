package faults_test

import (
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
	killed bool      // the process ended with SIGKILL
	lost   []string  // sessions that the pod reported as lost
	last   time.Time // time of the latest line
}

// A taskLedger holds the executions of each task, according to the pods' logs.
type taskLedger struct {
	logs     []*podLog
	tasks    []runlog.Run // indexed by task number
	finished int          // tasks whose handler has returned at least once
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
	if line.Time.After(p.last) {
		p.last = line.Time
	}
	wasFinished := l.tasks[n].Finished()
	run, ok := l.tasks[n].Add(p.name, line)
	if !ok {
		return fmt.Errorf("attempt %d of task %d did not start on this pod", line.Attempt, n)
	}
	l.tasks[n] = run
	if run.Finished() && !wasFinished {
		l.finished++
	}
	return nil
}

// podOf returns the pod of an attempt, and whether that pod lost the attempt's session.
func (l *taskLedger) podOf(a *runlog.Attempt) (pod *podLog, lapsed bool) {
	pod = l.logs[slices.IndexFunc(l.logs, func(p *podLog) bool { return p.name == a.Pod })]
	return pod, slices.Contains(pod.lost, a.Session)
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
	for n, run := range l.tasks {
		if !run.Finished() {
			v.problems = append(v.problems, fmt.Sprintf("task %d was lost after %d starts", n, len(run)))
			continue
		}
		v.problems = append(v.problems, run.Repeats(l.forbidsRerun)...)
		if run[0].Attempt > 1 {
			v.unstarted++
		}
		for _, interrupted := range run[:len(run)-1] {
			v.repeated++
			if pod, lapsed := l.podOf(interrupted); !lapsed {
				v.oldest = max(v.oldest, pod.last.Sub(interrupted.Time))
			}
		}
	}
	return v
}

// forbidsRerun is the [runlog.RerunRule] for pods that are killed or drained.
func (l *taskLedger) forbidsRerun(previous, next *runlog.Attempt) string {
	switch pod, lapsed := l.podOf(previous); {
	case lapsed:
		return "" // the other pods had to treat a stalled pod as dead
	case !pod.killed:
		return "the first pod was not killed"
	case !next.Time.After(pod.last):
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
		l := &taskLedger{tasks: make([]runlog.Run, 1)}
		for p, text := range map[*podLog]string{{name: "a", killed: true}: c.killed, {name: "b"}: c.drained, {name: "c"}: c.other, {name: "d", lost: []string{"s1"}}: c.lapsed} {
			l.logs = append(l.logs, p)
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
		Step: runlog.Step(f[0]), Time: at, Trigger: core.Trigger{Job: f[1]}, Attempt: attempt, Session: f[4], Token: uint64(attempt), Claimed: at,
		After: core.Trigger{Job: f[5]},
	}
}
