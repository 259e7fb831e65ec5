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

	// These values give the default quota. See "Memory quota" in DESIGN.md.
	workingMemory      = 128 << 20 // bytes of the memory budget that the table must leave, but at most half
	tableMemoryPercent = 40        // of the rest of the budget
	diskPerQuota       = 8         // bytes on disk for each byte of the quota

	lowQuotaPercent = 80 // part of the quota from which the store warns
	reservePercent  = 25 // room above the quota for the data of work that was already accepted

	quotaWarningInterval = 10 * time.Minute

	remedyFull = "run or delete tasks, shorten their retention, or give the Raft members more memory and disk space, and raise memory_quota if it is set"
)

func reserveOf(quota int64) int64 { return quota / 100 * reservePercent }

// A memoryQuota limits the size of the table. Only the leader enforces it; see admission.go.
type memoryQuota struct {
	configured int64 // 0 for the default
	budget     int64 // memory that the process may use

	cluster atomic.Int64 // the smallest quota of all voters
	warned  time.Time    // used only by the leader loop

	admitting sync.Mutex   // held from reading pending until adding to it
	pending   atomic.Int64 // bytes that were admitted, but not applied yet
}

// init sets this member's quota. If configured is 0, the quota follows from the memory limit and the disk.
func (q *memoryQuota) init(configured int64) {
	q.configured, q.budget = configured, membudget.Bytes()
	q.cluster.Store(q.own(0))
}

// own returns this member's quota, given the room on its disk, which is 0 if it is unknown.
func (q *memoryQuota) own(room int64) int64 {
	if q.configured != 0 {
		return q.configured
	}
	quota := (q.budget - min(workingMemory, q.budget/2)) / 100 * tableMemoryPercent
	if room > 0 {
		quota = min(quota, room/diskPerQuota)
	}
	return max(minQuota, quota)
}

func (n *node) ownQuota() int64 { return n.quota.own(n.disk.Room()) }

// refreshQuota recomputes the cluster's quota from the pings, and warns if the data is close to it.
// Non-voters do not count, because the cluster survives their failure.
func (n *node) refreshQuota() {
	quota := n.ownQuota()
	for _, s := range n.servers() {
		if m := n.member(s, n.leadership.Load()); m.Voter && m.MemoryQuota > 0 {
			quota = min(quota, m.MemoryQuota)
		}
	}
	n.quota.cluster.Store(quota)

	// Pods also warn, but a burst can fill the store between two of their checks.
	if used := n.fsm.Size(); memorySpace(used, quota).Low && time.Since(n.quota.warned) >= quotaWarningInterval {
		n.quota.warned = time.Now()
		n.log.Warn("the store is close to its quota, at which it refuses new jobs and tasks; "+remedyFull,
			slog.String("used", mebibytes(used)), slog.String("quota", mebibytes(quota)))
	}
}
