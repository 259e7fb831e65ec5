package raft

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestGroupCommit(t *testing.T) {
	const us, ms = time.Microsecond, time.Millisecond
	for _, c := range []struct {
		name      string
		commit    time.Duration // how long each proposal takes
		arrivals  []time.Duration
		submitted []time.Duration
		pauses    int
	}{
		{"a single client never waits", 5 * ms, []time.Duration{0, 5*ms + us, 10*ms + 2*us}, []time.Duration{0, 5*ms + us, 10*ms + 2*us}, 0},
		{"proposals collect during a commit", 5 * ms, []time.Duration{0, ms, 4 * ms}, []time.Duration{0, 5 * ms, 5 * ms}, 1},
		{"a pause follows a group of several", 5 * ms, []time.Duration{0, ms, 2 * ms, 6 * ms, 10*ms + us}, []time.Duration{0, 5 * ms, 5 * ms, 11 * ms, 11 * ms}, 2},
		{"an idle leader does not wait", 5 * ms, []time.Duration{0, ms, 2 * ms, 12 * ms}, []time.Duration{0, 5 * ms, 5 * ms, 12 * ms}, 1},
		{"a fast disk gets no pause", 500 * us, []time.Duration{0, us, 2 * us, 600 * us}, []time.Duration{0, 500 * us, 500 * us, ms}, 0},
		{"a stuck proposal blocks no other", time.Hour, []time.Duration{0, ms, time.Second}, []time.Duration{0, ms + maxGroupWait, time.Second + maxGroupWait}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				pauses, began := 0, time.Now()
				groups := groupCommit{onPause: func() { pauses++ }}
				submitted := make([]time.Duration, len(c.arrivals))
				var proposals sync.WaitGroup
				for i, arrival := range c.arrivals {
					proposals.Go(func() {
						time.Sleep(arrival)
						done := groups.join(func() { submitted[i] = time.Since(began) })
						time.Sleep(c.commit)
						done()
					})
				}
				proposals.Wait()
				if !slices.Equal(submitted, c.submitted) || pauses != c.pauses {
					t.Errorf("submitted at %v with %d pauses, want %v with %d", submitted, pauses, c.submitted, c.pauses)
				}
			})
		})
	}
}

// TestConcurrentWritesEachHaveAnEntry checks that grouping neither drops nor repeats a proposal.
func TestConcurrentWritesEachHaveAnEntry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLinkCluster(newCluster(t))
		leader, _, _ := c.roles()
		before := c.raft(leader).LastIndex()
		const writers = 2 * maxAppendEntries // more than Raft's queue holds
		var all sync.WaitGroup
		for n := range writers {
			all.Go(func() { write(t, c.mem[leader], fmt.Sprint("key", n)) })
		}
		all.Wait()
		if entries := c.raft(leader).LastIndex() - before; entries != writers {
			t.Errorf("%d writes have %d log entries", writers, entries)
		}
	})
}
