//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A brokenRule is a rule that a test disables on purpose, with the checks that are expected to
// detect it.
type brokenRule struct {
	name, rule string
	counter    bool // breaks R2, which the store implements, not the engine
	shape      func(*Shape)
	script     func(context.Context, *nemesis)
	checks     []string
}

// maxSeeds bounds the search for a violation. The search stops at the first expected one.
const maxSeeds = 200

// TestRelease_BrokenRules verifies that the simulation detects bugs. It disables one engine rule at a time
// and expects one of the listed checks to report a violation within maxSeeds seeds.
func TestRelease_BrokenRules(t *testing.T) {
	for _, b := range brokenRules() {
		t.Run(b.name, func(t *testing.T) {
			if err := core.BreakRule(b.rule); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = core.BreakRule("") }()
			for seed := uint64(1); seed <= maxSeeds; seed++ {
				_, err := simulate(t, Options{Seed: seed, For: 20 * time.Second, Shape: func(s *Shape) {
					b.shape(s)
					s.Counter = b.counter
				}})
				var v *Violation
				if !errors.As(err, &v) {
					continue
				}
				if v.Check == "claim expired" && strings.HasSuffix(b.rule, ",norenew") {
					continue // expected, because this case also disables claim renewal
				}
				if !slices.Contains(b.checks, v.Check) {
					// Goroutine order can decide which check reports a violation first.
					t.Logf("seed %d was caught by the unlisted check %q: %s", seed, v.Check, v.Text)
					continue
				}
				t.Logf("seed %d, check %q: %s", seed, v.Check, v.Text)
				return
			}
			t.Errorf("none of the checks %q found a violation in %d seeds", b.checks, maxSeeds)
		})
	}
}

// uncertain configures a simulation in which many responses are lost or late. Pods drain but do not
// crash.
func uncertain(s *Shape) {
	s.Weak, s.Nemesis = false, []string{"drain"}
	s.Faults.Late, s.Faults.Lost, s.Faults.Stale = 0.15, 0.1, 0
	s.Faults.Apart = 1
}

// weak configures a simulation in which failovers lose acknowledged commits.
func weak(s *Shape) {
	s.Weak, s.Nemesis = true, []string{"failover"}
	s.Every = 700 * time.Millisecond
	s.Faults.Lost, s.Faults.Late = 0.1, 0.1
}

// long configures a simulation in which handlers often run for longer than the session TTL.
func long(s *Shape) {
	s.Weak, s.Nemesis, s.TTL, s.Slow = false, []string{"drain"}, 3*time.Second, 12*time.Second
}

// busy configures a simulation in which users edit the jobs frequently.
func busy(s *Shape) {
	s.Weak, s.Nemesis = false, []string{"drain"}
	s.UserInterval = 50 * time.Millisecond
}

// requests configures a simulation with very low engine limits in which the requester is the only
// user.
func requests(s *Shape) {
	s.Weak, s.Nemesis, s.Jobs, s.UserInterval = false, []string{"kill", "freeze"}, 0, 0
	s.Requests, s.LowCaps = true, true
}

// tasksWith configures a simulation of tasks with one kind of fault in the pods.
func tasksWith(fault string) func(*Shape) {
	return func(s *Shape) {
		tasks(s)
		s.Weak, s.Nemesis = false, []string{fault}
	}
}

func brokenRules() []brokenRule {
	return []brokenRule{
		{name: "R1 read back", rule: "readback,norenew", shape: uncertain, checks: []string{"needless", "stuck", "no claim", "two at once"}},
		{name: "R1 across servers", rule: "cross", shape: weak, checks: []string{"token", "taken", "last"}},
		{name: "R2 counter", rule: "oldlife", counter: true, shape: weak, checks: []string{"taken", "completion", "evidence", "token", "count", "no outcome", "silent loss", "revision", "sum"}},
		{name: "R3 last", rule: "nolast", shape: busy, checks: []string{"cursor", "last", "count", "decided twice", "claimed twice"}},
		{name: "R5 eager", rule: "eager", shape: func(s *Shape) {
			busy(s)
			s.Faults.Slow, s.Faults.Stale, s.Rate = 0, 0, 0
		}, checks: []string{"overlap"}},
		{name: "R8 no claim renewal", rule: "norenew", shape: long, checks: []string{"claim expired"}},
		{name: "R16 own clock", rule: "ownclock", shape: func(s *Shape) {
			withoutClock(true)(s)
			s.Nemesis, s.Every = []string{"jump"}, 500*time.Millisecond
		}, checks: []string{"early", "wrong clock", "overlap"}},
		{name: "R24 drop when full", rule: "dropfull", shape: requests, checks: []string{"not followed"}},
		{name: "R24 forget receipts", rule: "forgetreceipts", shape: requests, checks: []string{"followed twice"}},
		{name: "R27 retry with the new payload", rule: "noretire", shape: requests, checks: []string{"wrong payload"}},
		{name: "R27 skip a one-off", rule: "skiponce", shape: requests, checks: []string{"never ran"}},
		{name: "R19 skip tasks", rule: "skiptasks", shape: func(s *Shape) { weak(s); tasks(s); s.Nemesis = []string{"restore"} }, checks: []string{"task lost"}},
		{name: "R23 forget starts", rule: "forgetstarts", shape: tasksWith("kill"), checks: []string{"rate"}},
		{name: "R28 no line discovery", rule: "nolines", shape: tasksWith("kill"), checks: []string{"task lost"}},
		{name: "R9 count snoozes and shutdowns", rule: "countsnooze", shape: tasksWith("drain"), checks: []string{"uncounted"}},
		{name: "R41 ignore deadlines", rule: "nodeadline", shape: tasksWith("kill"), checks: []string{"deadline"}},
		{name: "R42 drop requests during a run", rule: "dropdebounce", shape: tasksWith("kill"), checks: []string{"task lost", "debounce"}},
		{name: "R30 any checkpoint", rule: "anycheckpoint", shape: tasksWith("freeze"), checks: []string{"checkpoint"}},
		{name: "R15 absent is dead", rule: "absentdead", shape: busy, checks: []string{"taken", "needless"}},
	}
}

// TestSplitRule checks that the engine accepts every rule name in brokenRules and rejects unknown
// names.
func TestSplitRule(t *testing.T) {
	for _, b := range brokenRules() {
		if strings.TrimSpace(b.name) == "" || len(b.checks) == 0 || b.shape == nil {
			t.Errorf("%+v needs a name, a shape and at least one check", b)
		}
		if err := core.BreakRule(b.rule); err != nil {
			t.Errorf("%s: %v", b.name, err)
		}
	}
	if err := core.BreakRule("no such rule"); err == nil {
		t.Error("BreakRule accepted an unknown rule")
	}
	_ = core.BreakRule("")
}
