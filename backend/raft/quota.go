package raft

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/base/membudget"
)

const (
	minQuota = 1e6 // bytes

	lowQuotaPercent = 80 // part of the quota from which the store warns
	reservePercent  = 25 // room above the quota for the data of work that was already accepted

	quotaWarningInterval = 10 * time.Minute

	remedyFull = "run or delete tasks, shorten their retention, or give the Raft members more memory and free disk space, and raise memory_quota if it is set"
)

func reserveOf(quota int64) int64 { return quota / 100 * reservePercent }

// A memoryQuota limits the size of the table. Only the leader enforces it; see admission.go.
type memoryQuota struct {
	configured int64 // 0 for the default
	budget     int64 // memory that the process may use

	cluster    atomic.Int64 // the smallest quota of all voters
	quorumRoom atomic.Int64 // see roomOfQuorum
	warned     time.Time    // used only by the leader loop

	admitting sync.Mutex   // held from reading pending until adding to it
	pending   atomic.Int64 // bytes that were admitted, but not applied yet
}

// init sets this member's quota. If configured is 0, the quota follows from the memory limit and the disk.
func (q *memoryQuota) init(configured int64) {
	q.configured, q.budget = configured, membudget.Bytes()
	q.cluster.Store(cmp.Or(configured, defaultLimits(q.budget, 0, 0).quota))
}

func (n *node) ownLimits() memberLimits {
	if n.quota.configured != 0 {
		return memberLimits{quota: n.quota.configured}
	}
	size, _ := n.disk.Capacity()
	return defaultLimits(n.quota.budget, size, n.disk.Room())
}

// limitsOf returns the limits of another member as of its latest ping, and whether that ping succeeded.
func (n *node) limitsOf(id hraft.ServerID) (limits memberLimits, reachable bool) {
	n.peers.mu.Lock()
	defer n.peers.mu.Unlock()
	p := n.peers.get(string(id))
	return p.ping.limits(), p.reachable
}

// refreshQuota recomputes the cluster's quota from the pings, and warns if the data is close to it.
// Non-voters do not count, because the cluster survives their failure.
func (n *node) refreshQuota() {
	own := n.ownLimits()
	voters, reachable := []memberLimits{own}, []memberLimits{own}
	for _, s := range n.servers() {
		if s.Suffrage != hraft.Voter || s.ID == n.id() {
			continue
		}
		limits, responds := n.limitsOf(s.ID)
		voters = append(voters, limits)
		if responds {
			reachable = append(reachable, limits)
		}
	}
	room := roomOfQuorum(reachable, len(voters))
	quota := own.effective(room)
	for _, limits := range voters {
		quota = min(quota, cmp.Or(limits.effective(room), quota))
	}
	n.quota.quorumRoom.Store(room)
	n.quota.cluster.Store(quota)

	// Pods also warn, but a burst can fill the store between two of their checks.
	if used := n.fsm.Size(); memorySpace(used, quota).Low && time.Since(n.quota.warned) >= quotaWarningInterval {
		n.quota.warned = time.Now()
		n.log.Warn("the store is near or above its quota, at which it refuses new jobs and tasks; "+remedyFull,
			slog.String("used", mebibytes(used)), slog.String("quota", mebibytes(quota)))
	}
}
