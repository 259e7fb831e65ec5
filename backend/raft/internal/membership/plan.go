package membership

import (
	"cmp"
	"fmt"
	"time"
)

// MinFaultTolerantVoters is the smallest number of voters that tolerates one failure.
const MinFaultTolerantVoters = 3

// A Peer is the leader's view of one member.
type Peer struct {
	ID, Addr string

	Voter    bool
	Self     bool // the member is the leader itself
	Leaving  bool // the member has asked to leave
	NonVoter bool // the member is configured never to vote

	// Silent is how long the member has been unreachable, or 0 if it is reachable. A member that
	// has never responded to this leader counts as unreachable since the election.
	Silent time.Duration
	Stable time.Duration // how long the member has been continuously reachable
	Lag    uint64        // number of entries by which the member trails the leader's commit index
}

// Limits holds the thresholds that [NextChange] applies.
type Limits struct {
	MaxVoters int           // maximum number of voters; must be odd
	DeadAfter time.Duration // a member that is unreachable for this long is dead
	StableFor time.Duration // a member must be reachable for this long to be promoted
	MaxLag    uint64        // a member must trail by at most this many entries to be promoted
}

// An Action is the kind of a membership change.
type Action byte

// These are the possible membership changes.
const (
	Promote Action = iota + 1 // a non-voter becomes a voter
	Demote                    // a voter becomes a non-voter
	Remove                    // a member is removed from the configuration
)

func (a Action) String() string {
	switch a {
	case Promote:
		return "promote"
	case Demote:
		return "demote"
	case Remove:
		return "remove"
	}
	return "nothing"
}

// A Change is a single-server change to the Raft configuration.
type Change struct {
	Action   Action
	ID, Addr string
	Reason   string // explanation for the log
}

// NextChange returns the next change to the configuration. It returns false if no change is needed
// or none is safe yet. The leader applies the change, waits until it is committed, and calls
// NextChange again.
//
// The goal is the largest odd number of voters that the members allow, because an even number
// tolerates no more failures than the odd number below it. All rules maintain these invariants:
//
//   - A change never depends on a member that is currently unreachable. Raft commits a
//     configuration with a majority of the new voters, and commits nothing else until then.
//   - A change never adds a single point of failure, except when one voter becomes two on the way
//     to three, or when members ask to leave.
//   - A member that is unreachable for less than DeadAfter stays a member. It also stays a voter,
//     unless there is a surplus voter after another member has left.
//   - The leader never demotes or removes itself. It transfers leadership, and the next leader
//     makes the change.
func NextChange(members []Peer, l Limits) (Change, bool) {
	v := newPlanner(members, l)
	if c, ok := v.removeDeparted(); ok { // allowed without a quorum, because the removal restores the quorum
		return c, true
	}
	if v.failureTolerance() < 0 {
		return Change{}, false // the leader has no quorum, so it may itself be the partitioned member
	}
	rules := []func(*planner) (Change, bool){
		(*planner).removeDead, (*planner).promote, (*planner).removeLeaving, (*planner).demoteIneligible, (*planner).demoteSurplus,
		(*planner).removeNonVoter,
	}
	for _, rule := range rules {
		if c, ok := rule(v); ok {
			return c, true
		}
	}
	return Change{}, false
}

// A planner holds a configuration and the counts that the rules need.
type planner struct {
	members         []Peer
	limits          Limits
	voters          int
	reachableVoters int // voters that respond to pings
	stayingVoters   int // voters that are not dead, leaving or configured as non-voters
	promotable      int // non-voters that can be promoted immediately
	eligible        int // staying voters, plus non-voters that can be promoted now or later
}

func newPlanner(members []Peer, l Limits) *planner {
	v := &planner{
		members: members, limits: l,
		voters:          countPeers(members, func(m Peer) bool { return m.Voter }),
		reachableVoters: countPeers(members, func(m Peer) bool { return m.Voter && m.Silent == 0 }),
	}
	v.stayingVoters = countPeers(members, v.isStayingVoter)
	v.eligible = countPeers(members, v.isEligible)
	if v.stayingVoters == 0 {
		v.limits.StableFor = 0 // all voters are going, so promote a replacement without waiting
	}
	v.promotable = countPeers(members, v.isPromotable)
	return v
}

func (v *planner) isDead(m Peer) bool { return m.Silent >= v.limits.DeadAfter }

func (v *planner) isEligible(m Peer) bool { return !v.isDead(m) && !m.Leaving && !m.NonVoter }

func (v *planner) isStayingVoter(m Peer) bool { return m.Voter && v.isEligible(m) }

func (v *planner) isPromotable(m Peer) bool {
	return !m.Voter && v.isEligible(m) && m.Silent == 0 && m.Stable >= v.limits.StableFor && m.Lag <= v.limits.MaxLag
}

// failureTolerance returns how many more voters can fail before the quorum is lost. It is negative
// if there is no quorum.
func (v *planner) failureTolerance() int { return failureTolerance(v.reachableVoters, v.voters) }

func failureTolerance(reachable, voters int) int { return reachable - (voters/2 + 1) }

// toleranceWithout returns the failure tolerance after the voter m is demoted or removed.
func (v *planner) toleranceWithout(m Peer) int {
	if m.Silent == 0 {
		return failureTolerance(v.reachableVoters-1, v.voters-1)
	}
	return failureTolerance(v.reachableVoters, v.voters-1)
}

// targetVoters returns the desired number of voters for the given number of eligible members.
func (v *planner) targetVoters(members int) int {
	n := min(v.limits.MaxVoters, members)
	return max(0, n-1+n%2)
}

// removeDeparted removes a voter that asked to leave and has since become unreachable.
func (v *planner) removeDeparted() (Change, bool) {
	m, ok := v.first(func(m Peer) bool {
		return m.Voter && m.Leaving && !m.Self && m.Silent > 0 && v.toleranceWithout(m) >= 0
	}, mostSilent)
	return removal(m, "the member has left"), ok
}

// removeDead removes a dead voter if at least three other members can vote. With fewer, removal
// gains nothing: both remaining voters are required either way, and the dead voter helps if it
// returns. The dead voter is removed before its replacement is promoted, so that the quorum never
// depends on a new voter.
func (v *planner) removeDead() (Change, bool) {
	if v.stayingVoters+v.promotable < MinFaultTolerantVoters {
		return Change{}, false
	}
	m, ok := v.deadVoter()
	return removal(m, fmt.Sprintf("the member has been unreachable for %v, and %d others can vote", roundToSeconds(m.Silent), v.stayingVoters+v.promotable)), ok
}

func (v *planner) deadVoter() (Peer, bool) {
	return v.first(func(m Peer) bool { return m.Voter && v.isDead(m) }, mostSilent)
}

// promote promotes the most stable promotable non-voter, if enough are ready to reach a larger odd
// number of voters. If the new quorum would need every reachable voter, it waits until the
// unreachable voter returns or is declared dead.
func (v *planner) promote() (Change, bool) {
	want := v.targetVoters(v.stayingVoters + v.promotable)
	if v.stayingVoters >= want || v.voters > 1 && failureTolerance(v.reachableVoters+1, v.voters+1) == 0 {
		return Change{}, false
	}
	m, ok := v.first(v.isPromotable, func(a, b Peer) int {
		return cmp.Or(cmp.Compare(b.Stable, a.Stable), cmp.Compare(a.Lag, b.Lag))
	})
	reason := fmt.Sprintf("the cluster has %d of %d desired voters, and the member has been reachable for %v", v.stayingVoters, want, roundToSeconds(m.Stable))
	return Change{Action: Promote, ID: m.ID, Addr: m.Addr, Reason: reason}, ok
}

// removeLeaving removes a voter that asked to leave. It runs after promote, so any replacement is
// already a voter. If the quorum needs the leaving voter because another voter is dead, it removes
// the dead voter first.
func (v *planner) removeLeaving() (Change, bool) {
	m, ok := v.first(func(m Peer) bool { return m.Voter && m.Leaving && !m.Self }, mostSilent)
	if !ok || v.toleranceWithout(m) >= 0 {
		return removal(m, "the member is leaving"), ok
	}
	dead, ok := v.deadVoter()
	return removal(dead, fmt.Sprintf("the member has been unreachable for %v, and %s is leaving", roundToSeconds(dead.Silent), m.ID)), ok
}

// demoteIneligible demotes a voter that is configured as a non-voter, as soon as the others form a
// quorum without it.
func (v *planner) demoteIneligible() (Change, bool) {
	m, ok := v.first(func(m Peer) bool {
		return m.Voter && m.NonVoter && !m.Self && v.toleranceWithout(m) >= 0
	}, mostSilent)
	return Change{Action: Demote, ID: m.ID, Addr: m.Addr, Reason: "the member is configured as a non-voter"}, ok
}

// demoteSurplus demotes the least stable voter if there are more voters than desired and the
// demotion does not reduce the failure tolerance.
func (v *planner) demoteSurplus() (Change, bool) {
	want := v.targetVoters(v.eligible)
	if v.stayingVoters <= want {
		return Change{}, false
	}
	m, ok := v.first(func(m Peer) bool {
		return v.isStayingVoter(m) && !m.Self && v.toleranceWithout(m) >= v.failureTolerance()
	}, func(a, b Peer) int {
		return cmp.Or(mostSilent(a, b), cmp.Compare(a.Stable, b.Stable))
	})
	reason := fmt.Sprintf("%d voters tolerate no more failures than %d", v.stayingVoters, want)
	return Change{Action: Demote, ID: m.ID, Addr: m.Addr, Reason: reason}, ok
}

// removeNonVoter removes a non-voter that is dead or leaving. This never affects the quorum.
func (v *planner) removeNonVoter() (Change, bool) {
	m, ok := v.first(func(m Peer) bool { return !m.Voter && (m.Leaving || v.isDead(m)) }, mostSilent)
	if m.Leaving {
		return removal(m, "the member is leaving"), ok
	}
	return removal(m, fmt.Sprintf("the member has been unreachable for %v", roundToSeconds(m.Silent))), ok
}

// first returns the matching member that sorts first by order. Ties go to the lowest ID, so that
// every leader makes the same choice.
func (v *planner) first(match func(Peer) bool, order func(a, b Peer) int) (Peer, bool) {
	var best Peer
	found := false
	for _, m := range v.members {
		if match(m) && (!found || cmp.Or(order(m, best), cmp.Compare(m.ID, best.ID)) < 0) {
			best, found = m, true
		}
	}
	return best, found
}

func mostSilent(a, b Peer) int { return cmp.Compare(b.Silent, a.Silent) }

func removal(m Peer, reason string) Change {
	return Change{Action: Remove, ID: m.ID, Addr: m.Addr, Reason: reason}
}

func countPeers(members []Peer, match func(Peer) bool) int {
	n := 0
	for _, m := range members {
		if match(m) {
			n++
		}
	}
	return n
}

func roundToSeconds(d time.Duration) time.Duration { return d.Round(time.Second) }
