package raft

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

// maxSkew is the clock skew above which a member's clock is reported and is not used as the store
// clock.
const maxSkew = 2 * time.Second

// clockPollTimeout is how long a new leader waits for the other voters to report their clocks. It
// adds to the failover time, during which nothing can be claimed.
const clockPollTimeout = 200 * time.Millisecond

// measureClockOffset compares a new leader's clock with the clocks of the other voters. If it
// differs from the median by more than maxSkew, the leader uses the median for the rest of its
// term. Otherwise a clock that is hours ahead would fire every job early, and the store clock can
// never go back. The check needs at least three clocks to identify the wrong one.
func (n *node) measureClockOffset(ctx context.Context) {
	off := clockOffset(n.peerClockSkews(ctx))
	if off != 0 {
		n.log.Error("the leader's clock differs from the other voters' clocks, so the store uses their time; correct this machine's clock, preferably with NTP",
			slog.Duration("off", -off.Round(time.Millisecond)))
	}
	n.clockOffset.Store(int64(off))
}

// clockOffset returns how far the median of all clocks, including the local one, is ahead of the
// local clock. It returns 0 if the offset is within maxSkew or there are fewer than three clocks.
func clockOffset(others []time.Duration) time.Duration {
	if len(others) < 2 {
		return 0
	}
	all := append(slices.Clone(others), 0)
	slices.Sort(all)
	if median := all[(len(all)-1)/2]; median.Abs() > maxSkew {
		return median
	}
	return 0
}

// peerClockSkews returns how far each reachable voter's clock is ahead of the local clock.
func (n *node) peerClockSkews(ctx context.Context) []time.Duration {
	ctx, cancel := context.WithTimeout(ctx, clockPollTimeout)
	defer cancel()
	var (
		mu    sync.Mutex
		wg    sync.WaitGroup
		skews []time.Duration
	)
	for _, s := range n.servers() {
		if s.ID == n.id() || s.Suffrage != hraft.Voter {
			continue
		}
		wg.Go(func() {
			var p ping
			begin := n.wallNow()
			if err := n.client.GetJSON(ctx, addrOf(s), pathPing, &p); err != nil || p.ID != string(s.ID) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			skews = append(skews, skewOf(p.Wall, begin, n.wallNow()))
		})
	}
	wg.Wait()
	return skews
}

// skewOf returns how far the remote time wall is ahead of the local clock. It assumes that wall was
// read halfway between the local times begin and end.
func skewOf(wall, begin, end time.Time) time.Duration { return wall.Sub(begin.Add(end.Sub(begin) / 2)) }
