package redis

import (
	"strconv"
	"strings"
	"sync"
	"time"
)

// The limits that decide which replicas are in sync. DESIGN.md explains the rule.
const (
	// ackTimeout is how long an in-sync replica may take to acknowledge a write.
	ackTimeout = 500 * time.Millisecond

	// replicaGrace is how long writes wait for a replica that has stopped acknowledging them. That
	// replica may have been promoted, so the time must let every client learn of a failover.
	replicaGrace = 5 * time.Second

	// shortfallGap is the longest pause between two missed acknowledgements that still count as one
	// failure. It exceeds the interval of the heartbeats.
	shortfallGap = 2 * time.Second

	reviewInterval = time.Second     // between two reads of the server's replicas
	trialInterval  = 5 * time.Second // between two trials of a replica that is too slow
)

// A replicaSet is a client's knowledge of how many replicas of one server are in sync. It performs
// no I/O, and is safe for concurrent use.
type replicaSet struct {
	mu         sync.Mutex
	inSync     int       // the number that must acknowledge each write; the server stores it for all clients
	online     int       // the number that the server reports as connected and loaded
	reviewedAt time.Time // when both numbers were read
	trialAfter time.Time // when the other online replicas may be tried again
	shortfall  shortfall
	deniedAt   time.Time // when the server last refused to run WAIT for this client
}

// A shortfall is a period in which fewer replicas than required have acknowledged each write.
type shortfall struct {
	first, last time.Time
	most        int // the highest number that has acknowledged a write in time
}

// required returns the number of replicas that a write must wait for, and whether the caller must
// also read the server's replicas.
func (r *replicaSet) required(now time.Time) (count int, review bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cannotWait(now) {
		return 0, false
	}
	return r.inSync, now.Sub(r.reviewedAt) >= reviewInterval
}

// none reports whether the server has no replica that a write waits for or could wait for.
func (r *replicaSet) none(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cannotWait(now) || r.inSync == 0 && r.online == 0
}

// reviewed records the result of a read of the server's replicas.
func (r *replicaSet) reviewed(inSync, online int, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inSync = inSync
	r.online = online
	r.reviewedAt = now
}

// stored records the number of in-sync replicas that the server has stored.
func (r *replicaSet) stored(inSync int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inSync = inSync
}

// waitDenied turns the waiting off for a while, after which the permission may have been granted.
func (r *replicaSet) waitDenied(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deniedAt = now
}

func (r *replicaSet) cannotWait(now time.Time) bool { return now.Sub(r.deniedAt) < trialInterval }

// A waitResult is the result of a WAIT.
type waitResult struct {
	asked, acked int
	hurried      bool // the caller's deadline left less than half of ackTimeout
}

// A verdict specifies what a write must do after a WAIT.
type verdict struct {
	confirmed bool // all in-sync replicas have the write
	ask       int  // the number of replicas to wait for next
	store     bool // ask is the new number of in-sync replicas
	trial     bool // ask includes replicas that are not in sync yet
}

// judge decides from the result of a write's latest WAIT whether the write is confirmed, and whether
// the number of in-sync replicas changes.
func (r *replicaSet) judge(wait waitResult, now time.Time) verdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	acked := wait.acked
	switch {
	case r.cannotWait(now):
		return verdict{confirmed: true}
	case acked < r.inSync && acked >= wait.asked: // the number has grown since the write was sent
		return verdict{ask: r.inSync}
	case acked < r.inSync && wait.hurried && r.online >= r.inSync: // the replicas may be healthy
		return verdict{ask: r.inSync}
	case acked < r.inSync:
		return r.judgeShortfall(acked, now)
	}
	r.shortfall = shortfall{}
	switch {
	case acked > r.inSync:
		return verdict{confirmed: true, ask: acked, store: true}
	case acked < r.online && !now.Before(r.trialAfter):
		r.trialAfter = now.Add(trialInterval)
		return verdict{confirmed: true, ask: r.online, trial: true}
	}
	return verdict{confirmed: true}
}

// judgeShortfall gives up on the replicas that have missed every write for the grace period.
func (r *replicaSet) judgeShortfall(acked int, now time.Time) verdict {
	s := &r.shortfall
	if now.Sub(s.last) > shortfallGap || s.most >= r.inSync { // another client may have dropped a replica
		*s = shortfall{first: now}
	}
	s.last = now
	s.most = max(s.most, acked)
	if now.Sub(s.first) < replicaGrace {
		return verdict{ask: r.inSync}
	}
	remaining := s.most
	*s = shortfall{}
	r.inSync = remaining
	r.trialAfter = now.Add(trialInterval)
	return verdict{ask: remaining, store: true}
}

// A replica is one "slave" line of INFO.
type replica struct {
	ip, port, state string
	lag             time.Duration // since its last acknowledgement
}

// replicasOf returns the connected replicas in the fields of INFO.
func replicasOf(info map[string]string) []replica {
	var all []replica
	for i := 0; info["slave"+strconv.Itoa(i)] != ""; i++ {
		fields := map[string]string{}
		for part := range strings.SplitSeq(info["slave"+strconv.Itoa(i)], ",") {
			name, value, _ := strings.Cut(part, "=")
			fields[name] = value
		}
		lag, _ := strconv.Atoi(fields["lag"]) // a missing value means no lag
		all = append(all, replica{ip: fields["ip"], port: fields["port"], state: fields["state"], lag: time.Duration(lag) * time.Second})
	}
	return all
}

// countOnline returns the number of replicas that have loaded the data and still respond. A healthy
// replica acknowledges once a second, and the server counts the lag in whole seconds.
func countOnline(info map[string]string) (online int) {
	for _, r := range replicasOf(info) {
		if r.state == "online" && r.lag <= 2*time.Second {
			online++
		}
	}
	return online
}
