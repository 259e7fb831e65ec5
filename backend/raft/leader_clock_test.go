package raft

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestLeaderClock(t *testing.T) {
	t.Parallel()
	const s = int64(time.Second / time.Microsecond)
	wall := noon.UnixMicro()
	type tick struct{ mono, wall, want int64 } // microseconds since the start
	for _, c := range []struct {
		name  string
		floor int64 // relative to the wall clock at the start
		ticks []tick
	}{
		{"new store", -wall, []tick{{0, 0, 0}, {s, s, s}, {2*s + 1, 2*s + 1, 2*s + 1}}},
		{"old store", -5 * s, []tick{{s, s, s}}},
		{"ahead", 5 * s, []tick{{0, 0, 5 * s}, {10 * s, 10 * s, 14 * s}, {50 * s, 50 * s, 50 * s}, {60 * s, 60 * s, 60 * s}}},
		{"far ahead", 1000 * s, []tick{{s, s, 1000*s + s*9/10}, {1000 * s, 1000 * s, 1900 * s}, {20000 * s, 20000 * s, 20000 * s}}},
		{"wall set back", 0, []tick{{s, s, s}, {2 * s, s - 100*s, s + s*9/10}, {12 * s, 11*s - 100*s, 109 * s / 10}}},
		{"wall set ahead", 0, []tick{{s, s, s}, {2 * s, 3600 * s, 3600 * s}, {3 * s, 3601 * s, 3601 * s}}},
		{"set ahead and back", 0, []tick{{s, 100 * s, 100 * s}, {2 * s, 2 * s, 100*s + s*9/10}, {1002 * s, 1002 * s, 1002 * s}}},
		{"late goroutine", 0, []tick{{2 * s, 2 * s, 2 * s}, {s, s, 2 * s}, {3 * s, 3 * s, 3 * s}}},
		{"late goroutine while ahead", 5 * s, []tick{{2 * s, 2 * s, 5*s + 2*s*9/10}, {s, s, 5*s + 2*s*9/10}, {3 * s, 3 * s, 5*s + 3*s*9/10}}},
	} {
		var l leaderClock
		at := time.Time{}.Add(time.Hour)
		l.set(at, max(wall, wall+c.floor))
		for i, k := range c.ticks {
			if got := l.advance(at.Add(us(k.mono)), wall+k.wall) - wall; got != k.want {
				t.Errorf("%s, tick %d: %d, want %d", c.name, i, got, k.want)
			}
		}
	}
}

// us converts microseconds to a duration.
func us(n int64) time.Duration { return time.Duration(n) * time.Microsecond }

func TestLeaderClockProperties(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, seed))
		var l leaderClock
		mono, off := time.Time{}.Add(time.Hour), noon.UnixMicro()
		floor := off + rnd.Int64N(2e9) - 1e9
		l.set(mono, max(off, floor))
		begin, last := mono, max(off, floor)
		for range 300 {
			mono = mono.Add(time.Duration(rnd.Int64N(int64(1) << rnd.IntN(32))))
			if rnd.IntN(30) == 0 {
				off += rnd.Int64N(2e9) - 1e9
			}
			wall := off + mono.Sub(begin).Microseconds()
			before := last
			last = l.advance(mono, wall)
			if last < before || last < floor || last < wall {
				t.Fatalf("seed %d: %d after %d, floor %d, wall clock %d", seed, last, before, floor, wall)
			}
		}
		ahead := last - (off + mono.Sub(begin).Microseconds())
		mono = mono.Add(us(10*ahead + 10))
		if wall := off + mono.Sub(begin).Microseconds(); l.advance(mono, wall) != wall {
			t.Fatalf("seed %d: it does not come to the wall clock", seed)
		}
	}
}

// TestLeaderClockLosesNoFractions reads the clock at intervals shorter than a microsecond.
func TestLeaderClockLosesNoFractions(t *testing.T) {
	t.Parallel()
	var l leaderClock
	at := time.Time{}.Add(time.Hour)
	l.set(at, 0)
	for range 1_000_000 {
		at = at.Add(100) // nanoseconds
		l.advance(at, -1e9)
	}
	if got := l.advance(at, -1e9); got != 90_000 {
		t.Errorf("%d microseconds after 100 ms, want 90,000", got)
	}
}

func TestLeaderClockBeginAndStamp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var l leaderClock
		now := time.Now()
		if got := l.stamp(now); got != now.UnixMicro() {
			t.Errorf("before it began %d, want the wall clock %d", got, now.UnixMicro())
		}
		floor := now.Add(time.Minute).UnixMicro()
		l.begin(now, floor)
		time.Sleep(10 * time.Second)
		if got := l.stamp(time.Now()); got != floor+9e6 {
			t.Errorf("%d, want %d", got, floor+9e6)
		}
		l.begin(time.Now(), 5)
		if got := l.stamp(time.Now()); got != time.Now().UnixMicro() {
			t.Errorf("begun again %d, want the wall clock", got)
		}
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				last := int64(0)
				for range 1000 {
					next := l.stamp(time.Now())
					if next < last {
						t.Errorf("%d after %d", next, last)
					}
					last = next
				}
			})
		}
		all.Wait()
	})
}

// This test needs real time, because a commit takes no time in a bubble.
func TestResponseClockFollowsCommit(t *testing.T) {
	t.Parallel()
	s := newClusterOverTCP(t).start(0)
	a, err := s.Apply(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if reported, logged := a.Now.UnixMicro(), s.node.fsm.Clock(); reported <= logged || a.Now.After(time.Now()) {
		t.Errorf("the answer says %d, want a time after the entry's, %d, that has come", reported, logged)
	}
}

// A new leader whose clock is behind never reports an earlier time than the old leader did, however
// long the last commit took.
func TestNewLeaderClockIsMonotonic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, took := range []time.Duration{0, time.Millisecond, maxClockLead, time.Hour} {
			logged := time.Now().Add(time.Minute).UnixMicro()
			reported := responseClock(logged, logged+took.Microseconds())
			var next leaderClock
			next.begin(time.Now(), logged)
			time.Sleep(clockLeadWait)
			if first := next.stamp(time.Now()); first < reported {
				t.Errorf("after a commit of %v the clock went back by %d microseconds", took, reported-first)
			}
		}
	})
}
