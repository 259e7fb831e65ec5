//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// TestRelease_WrongClocks skews the clocks of two of six pods, one forward and one backward, on a store
// without a clock. With a small skew the two pods follow the other pods' clocks. With a large skew
// they must not claim.
//
// The simulation checks that they do not claim ("wrong clock"), that no run starts early ("early")
// and that no accurate clock is reported ("named"). The test also checks that the other pods are
// not delayed and that they warn about both skewed clocks. A pod with a skewed clock warns only
// about its own.
func TestRelease_WrongClocks(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	for _, mode := range []wrongClocks{{push: true}, {}, {push: true, roster: true}, {roster: true}} {
		for i, by := range []time.Duration{time.Second, 5 * time.Second, 24 * time.Hour} {
			t.Run(fmt.Sprintf("push %v, roster %v, %v off", mode.push, mode.roster, by), func(t *testing.T) {
				wrong := &wrongClocks{by: by, push: mode.push, roster: mode.roster}
				_, err := simulate(t, Options{Seed: uint64(i) + 1, For: 30 * time.Second, Shape: wrong.shape, Script: wrong.script})
				if err != nil {
					t.Fatal(err)
				}
				wrong.check(t)
			})
		}
	}
}

// wrongClocks holds the parameters and results of one case of TestRelease_WrongClocks.
type wrongClocks struct {
	by     time.Duration
	push   bool
	roster bool
	before []time.Duration // lateness while all clocks are accurate
	during []time.Duration
	names  map[clockWarning]int
	pods   []string
}

func (c *wrongClocks) shape(s *Shape) {
	plain(200, time.Second)(s)
	s.Pods, s.TTL, s.NoClock, s.PushHeartbeats = 6, 5*time.Second, true, c.push
	s.Roster = c.roster
}

func (c *wrongClocks) script(_ context.Context, n *nemesis) {
	w := n.w
	w.pause(8 * time.Second)
	w.check.measure()
	w.pause(5 * time.Second)
	c.before = w.check.lates()
	for i, by := range []time.Duration{c.by, -c.by} {
		n.pods[i].jump(by)
	}
	w.pause(8 * time.Second) // a jump of a day costs the pod its session and delays its claimed runs
	w.check.measure()
	w.pause(5 * time.Second)
	c.during = w.check.lates()
	w.mu.Lock()
	defer w.mu.Unlock()
	c.names = w.clockWarnings
	for _, p := range n.pods {
		c.pods = append(c.pods, p.name)
	}
}

func (c *wrongClocks) check(t *testing.T) {
	t.Helper()
	before, during := percentile.Of(c.before, 99), percentile.Of(c.during, 99)
	t.Logf("p99 lateness is %v with accurate clocks and %v with skewed clocks", before, during)
	limit := before + 50*time.Millisecond
	if !c.push && c.by < 2*time.Second {
		limit += 550 * time.Millisecond // a polling pod whose clock is behind cannot correct it more precisely
	}
	if during > limit {
		t.Errorf("wrong clocks make starts late: %v instead of %v", during, before)
	}
	for _, of := range c.pods[:2] {
		for _, by := range c.pods {
			named := c.names[clockWarning{by, of}] > 0
			wrong := c.by > 2*time.Second
			want := wrong && (by == of || !slices.Contains(c.pods[:2], by))
			if c.roster && want && by != of {
				continue // of the other pods, only the roster's author compares the clocks
			}
			if named != want && (wrong || by != of) {
				t.Errorf("%s warned about the clock of %s, which is off by %v: got %v, want %v", by, of, c.by, named, want)
			}
		}
	}
}

// TestWrongClockAmongSilentPods starts a pod whose clock is ahead while the heartbeats of the
// other pods are late. The pod must not claim anything.
func TestWrongClockAmongSilentPods(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	for _, ahead := range []time.Duration{8 * time.Second, 24 * time.Hour} {
		_, err := simulate(t, Options{Seed: 1, For: 20 * time.Second, Shape: func(s *Shape) {
			plain(8, 500*time.Millisecond)(s)
			withoutClock(false)(s)
		}, Script: func(ctx context.Context, n *nemesis) {
			for _, p := range n.pods {
				p.jump(0)
			}
			n.w.pause(8 * time.Second)
			for _, p := range n.pods {
				n.cut(p, 6*time.Second)
			}
			n.w.pause(100 * time.Millisecond)
			n.w.newPod(ctx, "ahead", n.r).jump(ahead)
		}})
		if err != nil {
			t.Errorf("%v ahead: %v", ahead, err)
		}
	}
}

// TestClockJumpWhilePeersAreReplaced sets the clock of a frozen pod ahead, and replaces all other
// pods. The thawed pod cannot tell how old the first heartbeats of the new pods are, so they must
// not confirm its clock.
func TestClockJumpWhilePeersAreReplaced(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	for _, push := range []bool{true, false} {
		_, err := simulate(t, Options{Seed: 1, For: 25 * time.Second, Shape: func(s *Shape) {
			plain(40, 500*time.Millisecond)(s)
			withoutClock(push)(s)
		}, Script: func(ctx context.Context, n *nemesis) {
			n.w.pause(4 * time.Second)
			frozen := n.pods[0]
			frozen.freeze()
			frozen.jump(1800 * time.Millisecond)
			for _, p := range n.pods[1:] {
				n.w.newPod(ctx, p.name+"-new", n.r).jump(0)
				p.stop()
			}
			n.w.pause(12*time.Second + 100*time.Millisecond)
			frozen.thaw()
		}})
		if err != nil {
			t.Errorf("push %v: %v", push, err)
		}
	}
}
