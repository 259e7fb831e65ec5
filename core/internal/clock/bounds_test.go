package clock

import (
	"testing"
	"time"
)

func TestClockBounds(t *testing.T) {
	for _, c := range []struct {
		name string
		own  time.Duration
		lows []time.Duration // lower bounds of the other clocks, each with an uncertainty of Tolerance
		want time.Duration   // the store's time
	}{
		{"alone", time.Hour, nil, time.Hour},
		{"all right, messages late", 0, []time.Duration{-3 * ms, -5 * ms, -4 * ms}, 0},
		{"messages later than the band", 0, []time.Duration{-30 * ms, -33 * ms, -31 * ms}, -11 * ms},
		{"ahead within the band", 12 * ms, []time.Duration{-3 * ms, -3 * ms, -3 * ms}, 12 * ms},
		{"ahead", 500 * ms, []time.Duration{-3 * ms, -3 * ms, -3 * ms}, 17 * ms},
		{"behind", -500 * ms, []time.Duration{-3 * ms, -3 * ms, -3 * ms}, -3 * ms},
		{"a day ahead", 24 * time.Hour, []time.Duration{-3 * ms, -4 * ms}, 17 * ms},
		{"one of four is wrong", 0, []time.Duration{-3 * ms, 24 * time.Hour, -3 * ms}, 0},
		{"another one of four is wrong", 0, []time.Duration{-3 * ms, -24 * time.Hour, -3 * ms}, 0},
		{"two of four are wrong, both ways", 0, []time.Duration{24 * time.Hour, -24 * time.Hour, -3 * ms}, 0},
		{"two that differ", 0, []time.Duration{-time.Minute}, -time.Minute + 20*ms},
		{"two that differ, the slower one", 0, []time.Duration{time.Minute}, 0},
	} {
		var all Set
		all.Add(at(c.own), at(c.own))
		for _, low := range c.lows {
			all.Add(at(low), at(low)+Tolerance)
		}
		const mono = 7 * time.Second
		if got := all.MedianBounds().clamp(at(c.own+mono), mono) - at(mono); got.Duration() != c.want {
			t.Errorf("%s: the store's time is %v off, not %v", c.name, got.Duration(), c.want)
		}
	}
}

// A pod whose clock was wrong must meet a stricter skew limit before it claims again.
func TestWrongClockHysteresis(t *testing.T) {
	c := New(nil)
	m := Reading{Store: at(0)}
	wall := func(off time.Duration) Reading {
		m.Wall = at(off).Time()
		return m
	}
	if !c.Unreliable(wall(0)) {
		t.Error("a clock that was never compared counts")
	}
	c.compared.Store(true)
	for i, s := range []struct { // the cases run in order and share state
		off  time.Duration
		want bool
	}{
		{1900 * ms, false}, // a clock that was only unchecked does not count as wrong
		{2100 * ms, true},
		{1900 * ms, true},
		{-1100 * ms, true},
		{900 * ms, false},
		{-1900 * ms, false},
		{-2100 * ms, true},
		{0, false},
	} {
		if got := c.Unreliable(wall(s.off)); got != s.want {
			t.Errorf("%d: %v off: wrong %v", i, s.off, got)
		}
	}
	c.Observe(time.Now(), 0, 1)
	if c.Unreliable(wall(time.Hour)) {
		t.Error("a pod on a store with a clock must not wait for its own")
	}
}

const ms = time.Millisecond

func at(d time.Duration) Micros { return 1_700_000_000_000_000 + FromDuration(d) }
