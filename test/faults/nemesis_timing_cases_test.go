package faults_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

// A loggedRun is a handler's call. Its times are seconds, and end is 0 if it has not returned.
type loggedRun struct {
	job                       string
	fire, start, end, nominal int64
}

func timingLog(jobs map[string]expectation, runs []loggedRun) *nemesisLog {
	pod := &process{name: "a"}
	for _, r := range runs {
		start := time.Unix(r.start, 0)
		line := runlog.Line{
			Step: runlog.Start, Time: start, Trigger: core.Trigger{Job: r.job, Fire: time.Unix(r.fire, 0)}, Attempt: 1,
			Claimed: start, Nominal: time.Unix(r.nominal, 0),
		}
		pod.lines = append(pod.lines, line)
		if r.end != 0 {
			line.Step = runlog.End
			line.Time = time.Unix(r.end, 0)
			pod.lines = append(pod.lines, line)
		}
	}
	return &nemesisLog{jobs: jobs, processes: []*process{pod}, healed: time.Unix(12, 0)}
}

// TestNemesisVerdictOnTiming checks the verdict on intervals after completion and on joins.
func TestNemesisVerdictOnTiming(t *testing.T) {
	poll := map[string]expectation{"p": {interval: 5 * time.Second}}
	upstream := expectation{fires: []time.Time{time.Unix(10, 0)}}
	join := map[string]expectation{"l": upstream, "r": upstream, "j": {requires: []string{"l", "r"}, sameFire: true}}
	extracts := []loggedRun{{"l", 10, 10, 11, 0}, {"r", 10, 10, 15, 0}}
	joined := func(runs ...loggedRun) []loggedRun { return slices.Concat(extracts, runs) }
	for _, c := range []struct {
		name string
		jobs map[string]expectation
		runs []loggedRun
		want string // part of every problem; "" if there is none
	}{
		{"an interval", poll, []loggedRun{{"p", 10, 10, 13, 0}, {"p", 18, 18, 19, 0}}, ""},
		{"an interval from the start", poll, []loggedRun{{"p", 10, 10, 13, 0}, {"p", 15, 15, 16, 0}}, "less than 5s"},
		{"an overlap", poll, []loggedRun{{"p", 10, 10, 0, 0}, {"p", 18, 18, 19, 0}}, "less than 5s"},
		{"a stopped job", poll, []loggedRun{{"p", 10, 10, 13, 0}}, "since the faults ended"},
		{"a join", join, joined(loggedRun{"j", 16, 16, 17, 10}), ""},
		{"an early join", join, joined(loggedRun{"j", 12, 12, 13, 10}), "unused success of r"},
		{"a repeated join", join, joined(loggedRun{"j", 16, 16, 17, 10}, loggedRun{"j", 18, 18, 19, 10}), "unused success"},
		{"a join outside its window", join, joined(loggedRun{"j", 16, 16, 17, 14}), "unused success"},
		{"a missing join", join, joined(), "since the last successes"},
	} {
		problems := timingLog(c.jobs, c.runs).problems()
		unexpected := slices.ContainsFunc(problems, func(problem string) bool { return !strings.Contains(problem, c.want) })
		if unexpected || (len(problems) == 0) != (c.want == "") {
			t.Errorf("%s: the problems are %q, want %q", c.name, problems, c.want)
		}
	}
}
