package raft

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// Reads must reflect other clients' commits within one second. A recent heartbeat does not
// guarantee this, because entries arrive later than heartbeats after a partition, on a slow link or
// during a snapshot transfer. If a follower's state may be too old, it therefore requests the
// leader's commit index and waits until it has applied that index. Its state is then current as of
// the time of the request.
const (
	maxReadStaleness       = 900 * time.Millisecond // a read syncs with the leader first if the state may be older than this
	freshnessRetryInterval = 20 * time.Millisecond  // delay after a failed sync
)

// A freshness records the latest time at which a member is known to have had all committed entries.
type freshness struct {
	asOf       atomic.Int64  // that time, in nanoseconds since from
	from       time.Time     // monotonic base time; set before use
	refreshing chan struct{} // held during a sync, which concurrent readers share
}

// markFresh records that the local state includes every entry that was committed by the given time.
func (f *freshness) markFresh(at time.Time) {
	ns := int64(at.Sub(f.from))
	for {
		old := f.asOf.Load()
		if ns <= old || f.asOf.CompareAndSwap(old, ns) {
			return
		}
	}
}

// age returns an upper bound on the staleness of the local state.
func (f *freshness) age() time.Duration { return time.Since(f.from) - time.Duration(f.asOf.Load()) }

// isFresh reports whether the local state may be read. That is the case on the leader, and on a
// follower that has recently synced with the leader.
func (n *node) isFresh() bool {
	return n.isReadyLeader() || n.freshness.age() < maxReadStaleness || breakFresh && n.hasLeaderContact()
}

// ensureFresh syncs with the leader until the local state is fresh. It returns errStale if that
// takes longer than Settings.Timeout.
func (n *node) ensureFresh(ctx context.Context) error {
	if n.isFresh() {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, n.settings.Timeout, errStale)
	defer cancel()
	for {
		select {
		case n.freshness.refreshing <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		fresh := n.isFresh()
		if !fresh {
			n.syncWithLeader(ctx, n.leadership.Load())
			fresh = n.isFresh()
		}
		<-n.freshness.refreshing
		if fresh {
			return nil
		}
		if !ctxtime.Sleep(ctx, freshnessRetryInterval) {
			return context.Cause(ctx)
		}
	}
}

// syncWithLeader requests the leader's commit index once and waits until this member has applied
// it.
func (n *node) syncWithLeader(ctx context.Context, l *leadership) {
	if l.self || l.addr == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxReadStaleness)
	defer cancel()
	began := time.Now()
	var p ping
	if err := n.client.GetJSON(ctx, l.addr, pathPing, &p); err != nil || !p.Leads {
		return
	}
	for n.raft.AppliedIndex() < p.Commit {
		if !ctxtime.Sleep(ctx, time.Millisecond) {
			return
		}
	}
	n.freshness.markFresh(began)
}
