package cli

import (
	"bytes"
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/notify"
)

// A problemCase creates one kind of problem on a site with the pod "a", and then solves it.
type problemCase struct {
	kind     health.Kind
	severity health.Severity
	notifies bool
	why      string   // a job or task for which "belfry why" shows the problem
	only     []string // the outputs that can see the problem; nil for all

	create func(*site)

	// The test calls fix for the part of the remedy that is not a belfry command. The remedy must contain
	// advice. If advice is a belfry command, the test then runs the remedy's text from there to its end.
	advice string
	fix    func(*site)
}

// settleTime exceeds the notifier's longest delay.
const settleTime = 6 * time.Minute

func TestEveryProblem(t *testing.T) {
	t.Parallel()
	cases := slices.Concat(jobProblemCases(), taskProblemCases(), podProblemCases(), storeProblemCases())
	manual, err := os.ReadFile("../docs/operations/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range health.Kinds() {
		if !slices.ContainsFunc(cases, func(c problemCase) bool { return c.kind == kind }) {
			t.Errorf("%s has no case", kind)
		}
		if !bytes.Contains(manual, []byte("\n| `"+kind+"` |")) {
			t.Errorf("%s has no row in the monitoring page", kind)
		}
	}

	for _, c := range cases {
		t.Run(string(c.kind), func(t *testing.T) {
			t.Parallel()
			withSite(t, c.run)
		})
	}
}

func (c *problemCase) run(x *site) {
	x.standby = c.kind == health.Migrating
	x.start(core.Options{Name: "monitor", Queues: []string{core.DefaultQueue}})
	x.start(core.Options{Name: "a"})
	x.wait(2 * time.Second)
	x.must(x.client.Put(x.t.Context(), notify.Job()))

	c.create(x)
	x.wait(settleTime)
	remedy := c.expect(x, c.severity)
	if c.kind == health.StoreDown { // only /readyz can print it
		remedy = x.get("/readyz")
	}

	at := strings.LastIndex(remedy, c.advice)
	if at < 0 {
		x.t.Fatalf("the remedy %q lacks %q", remedy, c.advice)
	}
	if c.fix != nil {
		c.fix(x)
	}
	if strings.HasPrefix(c.advice, "belfry ") {
		x.run(strings.Replace(remedy[at:], "FILE", x.file("2030-01-01\n"), 1))
	}
	x.wait(90 * time.Second)
	c.expect(x, "")
}

// expect checks the problem's severity in each output, and returns the first output's remedy.
func (c *problemCase) expect(x *site, severity health.Severity) (remedy string) {
	x.t.Helper()
	for _, output := range []struct {
		name string
		read func() []shownProblem
	}{
		{"doctor", x.doctorProblems},
		{"dashboard", x.dashboardProblems},
		{"metrics", x.metricProblems},
		{"why", func() []shownProblem { return x.whyProblems(c.why) }},
		{"notices", x.notifiedProblems},
	} {
		if c.only != nil && !slices.Contains(c.only, output.name) || output.name == "why" && c.why == "" {
			continue
		}
		want := []health.Severity{severity}
		if severity == "" || output.name == "notices" && !c.notifies {
			want = nil
		}

		var got []health.Severity
		shown := output.read()
		for _, p := range shown {
			if p.Kind != c.kind {
				continue
			}
			got = append(got, p.Severity)
			remedy = cmp.Or(remedy, p.Remedy)
			if p.Remedy != "" && !strings.Contains(p.Remedy, c.advice) {
				x.t.Errorf("%s: the remedy %q lacks %q", output.name, p.Remedy, c.advice)
			}
		}
		if !slices.Equal(got, want) {
			x.t.Errorf("%s: got the severities %q, want %q; all problems: %+v", output.name, got, want, shown)
		}
	}
	return remedy
}
