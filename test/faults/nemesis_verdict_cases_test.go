package faults_test

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A verdictCase is a history of two pods in the notation of shortLine. Both pods open a session at
// second 0.
type verdictCase struct {
	name    string
	jobs    map[string]expectation // nil means one acknowledged task "t"
	a, b    string
	aExits  int64 // the second at which pod a exits; 0 if it does not
	outcome *core.Outcome
	held    bool   // pod a has confirmed a hold from second 10 to second 20
	want    string // part of the only problem; "" if there is none
}

func (c *verdictCase) log() *nemesisLog {
	h := &nemesisLog{jobs: c.jobs, processes: []*process{{name: "a"}, {name: "b"}}}
	if c.jobs == nil {
		h.jobs = map[string]expectation{"t": {oneOff: true, acknowledged: true}}
	}
	for i, text := range []string{"opened - 0 0 a1;" + c.a, "opened - 0 0 b1;" + c.b} {
		for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' }) {
			h.processes[i].lines = append(h.processes[i].lines, *shortLine(line))
		}
	}
	if c.aExits != 0 {
		h.processes[0].exited = time.Unix(c.aExits, 0)
	}
	if c.outcome != nil {
		h.incidents = []core.Outcome{*c.outcome}
	}
	if c.held {
		h.holds = []confirmedHold{{since: map[string]time.Time{"a": time.Unix(10, 0)}, until: time.Unix(20, 0)}}
	}
	return h
}

// outage is the log of a pod that has no session from second 20 to second 30.
const outage = "lost - 0 20; opened - 0 30;"

func rerunCases() []verdictCase {
	const (
		started = "start t 1 10 a1;"
		rerun   = "start t 2 40 b1; end t 2 41"
	)
	atMostOnce := map[string]expectation{"t": {oneOff: true, acknowledged: true, atMostOnce: true}}
	return []verdictCase{
		{name: "one run", a: started + "end t 1 11"},
		{name: "rerun after a kill", a: started, aExits: 20, b: rerun},
		{name: "rerun after an isolation", a: started + outage, b: rerun},
		{name: "rerun after an outage of all pods", a: started + outage, b: outage + rerun, want: "neither killed nor isolated"},
		{name: "rerun before the kill", a: started, aExits: 50, b: rerun, want: "neither killed nor isolated"},
		{name: "rerun after a success", a: started + "end t 1 11; stored t 1 12", aExits: 20, b: rerun, want: "success was stored"},
		{name: "one attempt twice", a: "start t 2 10 a1", aExits: 20, b: rerun, want: "did not increase"},
		{name: "at most once, twice", jobs: atMostOnce, a: started, aExits: 20, b: rerun, want: "only once"},
	}
}

func lossCases() []verdictCase {
	atMostOnce := map[string]expectation{"t": {oneOff: true, acknowledged: true, atMostOnce: true}}
	lost := &core.Outcome{Job: "t", Kind: core.Lost, Session: "a1", Attempt: 1, Ended: time.Unix(40, 0)}
	skipped := &core.Outcome{Job: "t", Kind: core.SkippedMisfire}
	return []verdictCase{
		{name: "never acknowledged", jobs: map[string]expectation{"t": {oneOff: true}}},
		{name: "never started", want: "did not run"},
		{name: "never finished", a: "start t 1 10 a1", aExits: 20, want: "did not run"},
		{name: "skipped", jobs: atMostOnce, outcome: skipped, want: "the store says skipped-misfire"},
		{name: "lost with its pod", jobs: atMostOnce, aExits: 20, outcome: lost},
		{name: "lost on a healthy pod", jobs: atMostOnce, outcome: lost, want: "neither killed nor isolated"},
		{name: "lost in an isolation", jobs: atMostOnce, a: outage, outcome: lost},
		{name: "lost in an outage of all pods", jobs: atMostOnce, a: "start t 1 10 a1;" + outage + "end t 1 50", b: outage, outcome: lost, want: "neither killed nor isolated"},
		{name: "lost instead of rerun", aExits: 20, outcome: lost, want: "reruns left"},
		{name: "a missing fire time", jobs: map[string]expectation{"r": {fires: []time.Time{{}}}}, want: "did not run"},
	}
}

func featureCases() []verdictCase {
	const upstream = "start r 1 10 a1; end r 1 11;"
	chain := map[string]expectation{"r": {fires: []time.Time{{}}, downstream: "d"}, "d": {}, "e": {}}
	member := expectation{oneOff: true, grouped: true}
	group := map[string]expectation{"1": member, "2": member, "3": member, "4": member}
	const three = "start 1 1 10; start 2 1 10; start 3 1 10; end 1 1 15; end 2 1 15; end 3 1 15"
	return []verdictCase{
		{name: "a chain", jobs: chain, a: upstream + "start d 1 12 a1 r; end d 1 13"},
		{name: "a broken chain", jobs: chain, a: upstream, want: "did not trigger d"},
		{name: "a repeated link", jobs: chain, a: upstream + "start d 1 12 a1 r; end d 1 13", b: "start e 1 12 b1 r", want: "already followed"},
		{name: "a full group", jobs: group, a: three, b: "start 4 1 15; end 4 1 16"},
		{name: "an overfull group", jobs: group, a: three, b: "start 4 1 14; end 4 1 16", want: "4 runs of the group"},
		{name: "a claim after a hold", held: true, a: "start t 1 21; end t 1 22"},
		{name: "a claim during a hold", held: true, a: "start t 1 15; end t 1 22", want: "during a hold"},
		{name: "an unknown job", jobs: map[string]expectation{}, a: "start x 1 10", want: "unexpected triggers"},
	}
}

// TestNemesisVerdict checks that the verdict accepts what the guarantees allow, and reports each
// kind of violation.
func TestNemesisVerdict(t *testing.T) {
	for _, cases := range [][]verdictCase{rerunCases(), lossCases(), featureCases()} {
		for _, c := range cases {
			problems := c.log().problems()
			if got := strings.Join(problems, "\n"); len(problems) > 1 || !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("%s: the problems are %q, want %q", c.name, got, c.want)
			}
		}
	}
}
