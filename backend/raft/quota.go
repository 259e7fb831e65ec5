package raft

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/internal/base/membudget"
)

const (
	minQuota = 1e6 // bytes

	// defaultQuotaPercent is the default quota as a part of the process's memory budget. The budget
	// then holds two tables that have used up their reserve, as when a member installs a snapshot.
	defaultQuotaPercent = 40

	lowQuotaPercent = 80 // part of the quota from which the store warns
	reservePercent  = 25 // room above the quota for the data of work that was already accepted

	quotaWarningInterval = 10 * time.Minute

	remedyFull = "run or delete tasks, shorten their retention, or give the Raft members more memory and raise memory_quota if it is set"
)

func reserveOf(quota int64) int64 { return quota / 100 * reservePercent }

// A memoryQuota limits the size of the table. Only the leader enforces it; see admission.go.
type memoryQuota struct {
	own     int64        // this member's quota
	cluster atomic.Int64 // the smallest quota of all voters
	warned  time.Time    // used only by the leader loop

	admitting sync.Mutex   // held from reading pending until adding to it
	pending   atomic.Int64 // bytes that were admitted, but not applied yet
}

// init sets this member's quota. If configured is 0, the quota follows from the memory limit.
func (q *memoryQuota) init(configured int64) {
	q.own = configured
	if configured == 0 {
		q.own = max(minQuota, membudget.Bytes()/100*defaultQuotaPercent)
	}
	q.cluster.Store(q.own)
}

// refreshQuota recomputes the cluster's quota from the pings, and warns if the data is close to it.
// Non-voters do not count, because the cluster survives their failure.
func (n *node) refreshQuota() {
	quota := n.quota.own
	for _, s := range n.servers() {
		if m := n.member(s, n.leadership.Load()); m.Voter && m.MemoryQuota > 0 {
			quota = min(quota, m.MemoryQuota)
		}
	}
	n.quota.cluster.Store(quota)

	// Pods also warn, but a burst can fill the store between two of their checks.
	if used := n.fsm.Size(); memorySpace(used, quota).Low && time.Since(n.quota.warned) >= quotaWarningInterval {
		n.quota.warned = time.Now()
		n.log.Warn("the store is close to its memory quota, at which it refuses new jobs and tasks; "+remedyFull,
			slog.String("used", mebibytes(used)), slog.String("quota", mebibytes(quota)))
	}
}
