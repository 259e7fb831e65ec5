package storeio

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/storetype"
)

func TestCongestion(t *testing.T) {
	const ms = time.Millisecond
	type phase struct {
		latency, length time.Duration
		err             error
	}
	for _, c := range []struct {
		name   string
		phases []phase
		want   bool
	}{
		{"no writes", nil, false},
		{"a slow network", []phase{{80 * ms, time.Minute, nil}}, false},
		{"a group commit", []phase{{5 * ms, time.Second, nil}, {12 * ms, time.Second, nil}}, false},
		{"a short queue in a fast store", []phase{{ms / 10, time.Second, nil}, {2 * ms, time.Second, nil}}, false},
		{"a queue", []phase{{2 * ms, time.Second, nil}, {8 * ms, time.Second, nil}}, true},
		{"a queue at the end of a window", []phase{{2 * ms, time.Second, nil}, {8 * ms, fastestWindow, nil}}, true},
		{"a queue that has gone", []phase{{2 * ms, time.Second, nil}, {50 * ms, time.Second, nil}, {2 * ms, 100 * ms, nil}}, false},
		{"a failover to a distant server", []phase{{ms, time.Second, nil}, {20 * ms, 2 * fastestWindow, nil}}, false},
		{"a rejection without a commit", []phase{{ms / 100, ms, errs.ErrInvalid}, {20 * ms, time.Second, nil}}, false},
		{"timeouts", []phase{{ms, time.Second, nil}, {time.Second, 10 * time.Second, errs.ErrUncertain}}, false},
	} {
		var congestion Congestion
		now := time.Hour
		for _, p := range c.phases {
			for end := now + p.length; now < end; now += p.latency {
				congestion.Observe([]storetype.Result{{Err: p.err}}, now, now+p.latency)
			}
		}
		if got := congestion.Congested(); got != c.want {
			t.Errorf("%s: congested is %v, want %v", c.name, got, c.want)
		}
	}
}
