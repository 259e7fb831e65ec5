//go:build belfrysim

package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// plain configures a simulation with four pods, the given number of probe jobs and no random
// faults.
func plain(probes int, every time.Duration) func(*Shape) {
	return func(s *Shape) {
		*s = Shape{Pods: 4, Probes: probes, ProbeEvery: every, TTL: 10 * time.Second, Slots: 256, Queues: 1, Every: time.Hour}
		s.Faults.OneWay = 500 * time.Microsecond
		s.Faults.LateTime = time.Second
	}
}

// TestKill kills one of four pods and checks that the p99 lateness around the kill is at most half
// a second (guarantee 7).
func TestKill(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	var lates []time.Duration
	for seed := uint64(1); seed <= 3; seed++ {
		_, err := simulate(t, Options{Seed: seed, For: 10 * time.Second, Shape: plain(300, time.Second), Script: func(_ context.Context, n *nemesis) {
			n.w.pause(4 * time.Second)
			n.w.check.measure()
			n.w.pause(2500 * time.Millisecond)
			n.pods[0].kill()
			n.w.pause(3 * time.Second)
			lates = append(lates, n.w.check.lates()...)
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	p99 := percentile.Of(lates, 99)
	t.Logf("%d starts around a kill: median %v, 99th percentile %v, worst %v", len(lates), percentile.Of(lates, 50), p99, slices.Max(lates))
	if p99 > 500*time.Millisecond {
		t.Errorf("a killed pod delays others by %v", p99)
	}
}

// stalled returns a scenario that loads a rate-limited store to about half its capacity and then
// stalls it for 600 ms.
func stalled(seed uint64) Options {
	return Options{Seed: seed, For: 8 * time.Second, Shape: func(s *Shape) {
		plain(300, 500*time.Millisecond)(s)
		s.TTL = 3 * time.Second
		s.Rate = 2400 // 600 triggers per second use more than half of this rate
	}, Script: func(_ context.Context, n *nemesis) {
		n.w.pause(4 * time.Second)
		n.inject("stall")
	}}
}

// TestStall checks that lateness returns to normal without intervention after a half-loaded store
// has stalled (rule R13).
func TestStall(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	tot, err := simulate(t, stalled(1))
	if err != nil {
		t.Errorf("the cluster did not recover from a stall: %v", err)
	}
	t.Log(tot.String())
}

// maxConflictRatio is the highest acceptable number of conflicts per successful claim, both in
// normal operation and after pods die.
const maxConflictRatio = 0.005

// TestRelease_OnePodTriesAtATime checks that only one pod at a time tries to claim a dead pod's triggers. A
// failed claim costs the store as much as a successful one, at a time when the store is already
// behind. The test then disables that rule (R13), so that any pod claims overdue triggers after one
// grace period, and checks that conflicts increase.
//
// Without the rule, conflicts increase in only some of the seeds. The test therefore looks for one such seed.
func TestRelease_OnePodTriesAtATime(t *testing.T) {
	defer func() { _ = core.BreakRule("") }()
	run := func(rule string, seed uint64) Totals {
		if err := core.BreakRule(rule); err != nil {
			t.Fatal(err)
		}
		tot, err := simulate(t, Options{Seed: seed, For: 8 * time.Second, Shape: func(s *Shape) {
			plain(600, 2*time.Second)(s)
			s.Pods, s.Rate = 8, 4000
		}, Script: func(_ context.Context, n *nemesis) {
			n.w.pause(4 * time.Second)
			for _, p := range n.pods[:4] {
				p.kill()
			}
			n.inject("stall")
			n.w.pause(3 * time.Second)
		}})
		if err != nil {
			t.Fatalf("rule %q broken, seed %d: %v", rule, seed, err)
		}
		return tot
	}
	ratio := func(tot *Totals) float64 { return float64(tot.Conflicts) / float64(tot.Claims) }
	var sum Totals
	worst := 0.0
	for seed := uint64(1); seed <= 12; seed++ {
		tot := run("", seed)
		sum.Add(&tot)
		worst = max(worst, ratio(&tot))
	}
	if t.Logf("conflicts per successful claim: %.4f on average, %.4f at most", ratio(&sum), worst); ratio(&sum) > maxConflictRatio {
		t.Errorf("%.4f conflicts per successful claim", ratio(&sum))
	}
	for seed := uint64(1); seed <= 50; seed++ {
		if tot := run("anypod", seed); ratio(&tot) > 1.5*worst {
			t.Logf("seed %d has %.4f without the rule", seed, ratio(&tot))
			return
		}
	}
	t.Error("conflicts did not increase when all pods tried to claim at once")
}

// TestRestore repeatedly restores a store that reuses version numbers, as etcd does without
// --bump-revision. No run may stay stuck, and no change from before a restore may be applied after it.
func TestRestore(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	for i := range max(1, *seeds/4) {
		seed := *from + uint64(i)
		_, err := simulate(t, Options{Seed: seed, For: 20 * time.Second, Shape: func(s *Shape) {
			weak(s)
			s.Counter, s.Every = true, time.Hour
		}, Script: func(_ context.Context, n *nemesis) {
			for range 4 {
				n.w.pause(4500 * time.Millisecond)
				n.inject("restore")
			}
		}})
		if err != nil {
			t.Error(err)
		}
	}
}
