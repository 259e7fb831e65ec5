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

// A problemCase creates one kind of problem on a site with the pod "a", applies all disturbances, and
// then solves the problem.
type problemCase struct {
	kind     health.Kind
	severity health.Severity
	notifies bool
	why      string   // a job or task for which "belfry why" shows the problem
	only     []string // the outputs that can see the problem; nil for all

	create func(*site)

	// endedBy names the disturbances that do remove the cause, and which the case therefore omits.
	endedBy []string

	// showsLate is true if a restart begins a new attempt, which takes a minute to count as hung.
	// The alert must stay open nonetheless.
	showsLate bool

	// The test calls fix for the part of the remedy that is not a belfry command. The remedy must contain
	// advice. If advice is a belfry command, the test then runs the remedy's text from there to its end.
	advice string
	fix    func(*site)
}

// settleTime exceeds the notifier's longest delay.
const settleTime = 6 * time.Minute

func TestHeavy_EveryProblem(t *testing.T) {
	t.Parallel()
	cases := slices.Concat(jobProblemCases(), taskProblemCases(), podProblemCases(), storeProblemCases())
	manual, err := os.ReadFile("../docs/operations/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range health.Kinds() {
		for _, d := range disturbances() {
			applies := func(c problemCase) bool { return c.kind == kind && !slices.Contains(c.endedBy, d.name) }
			if !slices.ContainsFunc(cases, applies) && (d.name != workerRestart || !slices.Contains(endedByRestart(), kind)) {
				t.Errorf("%s has no case that outlasts %s", kind, d.name)
			}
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

// TestHeavy_RestartBeforeTheAlertDoesNotPreventIt covers the problems whose evidence is in the
// pods' memory.
func TestHeavy_RestartBeforeTheAlertDoesNotPreventIt(t *testing.T) {
	t.Parallel()
	for _, c := range slices.Concat(taskProblemCases(), podProblemCases()) {
		if !c.notifies || slices.Contains(c.endedBy, workerRestart) {
			continue
		}
		t.Run(string(c.kind), func(t *testing.T) {
			t.Parallel()
			withSite(t, func(x *site) {
				c.begin(x)
				for deadline := time.Now().Add(settleTime); !c.isAmong(x.doctorProblems()) && time.Now().Before(deadline); {
					x.wait(5 * time.Second)
				}
				x.wait(20 * time.Second) // the notifier has seen the problem, and waits for its grace period
				restartWorkers(x)
				x.wait(settleTime)
				c.expectOpen(x, workerRestart)
			})
		})
	}
}

// begin starts the site's pods, and creates the problem.
func (c *problemCase) begin(x *site) {
	x.standby = c.kind == health.Migrating
	x.start(core.Options{Name: "monitor", Queues: []string{core.DefaultQueue}})
	x.start(core.Options{Name: "a"})
	x.wait(2 * time.Second)
	x.must(x.client.Put(x.t.Context(), notify.Job()))
	c.create(x)
}

func (c *problemCase) isAmong(shown []shownProblem) bool {
	return slices.ContainsFunc(shown, func(p shownProblem) bool { return p.Kind == c.kind && p.Severity == c.severity })
}

func (c *problemCase) run(x *site) {
	c.begin(x)
	x.wait(settleTime)
	c.expect(x, c.severity)
	c.outlastDisturbances(x)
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
		line, _, _ := strings.Cut(remedy[at:], " with") // "with the intended values" is not part of the command
		x.run(strings.Replace(line, "FILE", x.file("2030-01-01\n"), 1))
	}
	x.wait(90 * time.Second)
	c.expect(x, "")
}

// outlastDisturbances checks that the problem stays open during and after each disturbance.
func (c *problemCase) outlastDisturbances(x *site) {
	for _, d := range disturbances() {
		if slices.Contains(c.endedBy, d.name) {
			continue
		}
		d.apply(x)
		x.wait(8 * time.Second)
		if !c.showsLate || d.name != workerRestart {
			c.expectOpen(x, d.name)
		}
		x.wait(health.StoreCheckInterval + 7*time.Second)
		c.expectOpen(x, d.name)
		x.alter(func(faults *siteFaults) { faults.silentMember = false })
	}
	x.wait(health.StoreCheckInterval)
}

// expectOpen checks that each output still shows the problem, and that no recovery has been sent.
func (c *problemCase) expectOpen(x *site, after string) {
	x.t.Helper()
	for _, output := range c.outputs(x) {
		shown := output.read()
		if !c.isAmong(shown) && (c.notifies || output.name != "notices") {
			x.t.Fatalf("after %s: %s shows only %+v; notices: %+v", after, output.name, shown, x.sent())
		}
	}

	sent := x.sent()
	for i := range sent {
		recovers := func(later notify.Notice) bool {
			return later.Incident == sent[i].Incident && later.Kind == notify.Recovered
		}
		if sent[i].ProblemKind == string(c.kind) && slices.ContainsFunc(sent[i:], recovers) {
			x.t.Fatalf("after %s: a recovery was sent: %+v", after, sent)
		}
	}
}

// A problemOutput is one of the places in which belfry shows problems.
type problemOutput struct {
	name string
	read func() []shownProblem
}

// outputs returns those that can see the problem.
func (c *problemCase) outputs(x *site) []problemOutput {
	all := []problemOutput{
		{"doctor", x.doctorProblems},
		{"dashboard", x.dashboardProblems},
		{"metrics", x.metricProblems},
		{"why", func() []shownProblem { return x.whyProblems(c.why) }},
		{"notices", x.notifiedProblems},
	}
	return slices.DeleteFunc(all, func(o problemOutput) bool {
		return c.only != nil && !slices.Contains(c.only, o.name) || o.name == "why" && c.why == ""
	})
}

// expect checks the problem's severity in each output, and returns the first output's remedy.
func (c *problemCase) expect(x *site, severity health.Severity) (remedy string) {
	x.t.Helper()
	for _, output := range c.outputs(x) {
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
