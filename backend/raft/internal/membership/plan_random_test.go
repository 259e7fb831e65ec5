package membership

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A modelCluster simulates members that fail, return, join and leave. Only NextChange changes its
// voters.
type modelCluster struct {
	*rand.Rand

	limits  Limits
	now     time.Duration
	members []*modelMember
	created int           // number of members created so far, used to name the next
	leader  *modelMember  // nil if there is no leader
	elected time.Duration // time of the latest election

	changes, stops int // number of configuration changes and of member stops
}

type modelMember struct {
	id           string
	voter        bool
	up           bool
	leaving      bool
	nonVoter     bool
	behind       bool
	since        time.Duration // time at which the member last started or stopped
	leavingSince time.Duration // time at which the member asked to leave
}

func newModelCluster(seed uint64) *modelCluster {
	c := &modelCluster{Rand: rand.New(rand.NewPCG(seed, 0)), limits: planLimits()}
	c.join()
	c.members[0].voter = true
	c.elect()
	return c
}

func (c *modelCluster) join() {
	c.created++
	c.members = append(c.members, &modelMember{id: fmt.Sprintf("m%02d", c.created), up: true, since: c.now})
}

// electable reports whether a member could win an election.
func (c *modelCluster) electable(m *modelMember) bool {
	voters, up := 0, 0
	for _, m := range c.members {
		if m.voter {
			voters++
			if m.up {
				up++
			}
		}
	}
	return m.voter && m.up && up*2 > voters
}

// elect elects a leader if there is none. It prefers voters that are not leaving.
func (c *modelCluster) elect() {
	if c.leader != nil && c.electable(c.leader) {
		return
	}
	c.leader = nil
	order := c.Perm(len(c.members))
	for _, leaving := range []bool{false, true} {
		for _, i := range order {
			if m := c.members[i]; c.leader == nil && m.leaving == leaving && c.electable(m) {
				c.leader, c.elected = m, c.now
			}
		}
	}
}

// view returns the members as the leader sees them.
func (c *modelCluster) view() []Peer {
	var all []Peer
	for _, m := range c.members {
		p := Peer{ID: m.id, Addr: m.id, Voter: m.voter, Self: m == c.leader, Leaving: m.leaving, NonVoter: m.nonVoter}
		if since := max(m.since, c.elected); m.up {
			p.Stable = c.now - since
		} else {
			p.Silent = c.now - since + 1
		}
		if m.behind {
			p.Lag = c.limits.MaxLag + 1
		}
		all = append(all, p)
	}
	return all
}

func (c *modelCluster) stop(m *modelMember) {
	c.stops++
	m.up, m.since = false, c.now
	c.elect()
}

// event applies a random event to a random member.
func (c *modelCluster) event() {
	m := c.members[c.IntN(len(c.members))]
	switch c.IntN(8) {
	case 0, 1:
		if len(c.members) < 9 {
			c.join()
		}
	case 2, 3:
		if m.up {
			c.stop(m)
		}
	case 4, 5:
		if !m.up {
			m.up, m.since, m.leaving = true, c.now, false
		}
	case 6:
		if m.up && !m.leaving {
			m.leaving, m.leavingSince = true, c.now
		}
	case 7:
		if c.IntN(2) == 0 {
			m.behind = !m.behind
		} else if c.IntN(4) == 0 {
			m.nonVoter = !m.nonVoter
		}
	}
	c.elect()
}

// reconcile applies the changes that NextChange proposes until there are none. Unless undisturbed
// is set, it may stop early at random.
func (c *modelCluster) reconcile(undisturbed bool) error {
	for range 3*len(c.members) + 3 {
		if c.leader == nil || !undisturbed && c.IntN(8) == 0 {
			return nil
		}
		known := c.view()
		next, ok := NextChange(known, c.limits)
		if !ok {
			if c.handOver() {
				continue
			}
			return nil
		}
		if err := checkChange(known, next, c.limits); err != nil {
			return err
		}
		c.changes++
		c.apply(next)
	}
	return fmt.Errorf("no end of changes: %s", describePeers(c.view()))
}

// handOver transfers leadership away from a leader that is leaving or must not vote. It reports
// whether it did.
func (c *modelCluster) handOver() bool {
	if !c.leader.leaving && !c.leader.nonVoter {
		return false
	}
	for _, m := range c.members {
		if m.voter && m.up && !m.leaving && !m.nonVoter {
			c.leader, c.elected = m, c.now
			return true
		}
	}
	return false
}

func (c *modelCluster) apply(next Change) {
	i := slices.IndexFunc(c.members, func(m *modelMember) bool { return m.id == next.ID })
	switch next.Action {
	case Promote:
		c.members[i].voter = true
	case Demote:
		c.members[i].voter = false
	case Remove:
		c.members = slices.Delete(c.members, i, i+1)
	}
	c.elect()
}

// advance advances the time and stops the members that have waited 5 s to leave.
func (c *modelCluster) advance(d time.Duration) {
	c.now += d
	for _, m := range slices.Clone(c.members) {
		if m.leaving && m.up && c.now-m.leavingSince >= 5*time.Second {
			c.stop(m)
		}
	}
}

// heal lets the cluster run without new failures for a long time, and checks that it converges.
func (c *modelCluster) heal() error {
	for range 3 {
		c.elect()
		if c.leader == nil { // restart the stopped members to restore the quorum
			for _, m := range c.members {
				if !m.up {
					m.up, m.since, m.leaving = true, c.now, false
				}
			}
			c.elect()
		}
		for _, m := range c.members {
			m.behind = false
		}
		if err := c.reconcile(true); err != nil {
			return err
		}
		c.advance(2 * c.limits.DeadAfter)
	}
	c.elect()
	if err := c.reconcile(true); err != nil {
		return err
	}
	if c.leader == nil {
		return nil
	}
	known := c.view()
	if isConverged(known, c.limits) {
		return checkConverged(known, c.limits)
	}
	if c.leader.leaving || c.leader.nonVoter {
		return nil // no other member could take over as the leader
	}
	needed := func(m Peer) bool {
		return m.Voter && m.NonVoter && !hasQuorum(afterChange(known, Change{Action: Demote, ID: m.ID}), noPeer)
	}
	if slices.ContainsFunc(known, needed) {
		return nil // the member keeps its vote because another voter is dead
	}
	return fmt.Errorf("no rest: %s", describePeers(known))
}

func (c *modelCluster) run() error {
	for range 60 {
		for range 1 + c.IntN(2) {
			c.event()
		}
		if err := c.reconcile(false); err != nil {
			return err
		}
		c.advance(time.Duration(c.IntN(30_000)) * time.Millisecond)
		if c.IntN(12) == 0 {
			if err := c.heal(); err != nil {
				return err
			}
		}
	}
	return c.heal()
}

// TestHeavy_PlanRandomHistories runs many random histories in which members fail, return, join and
// leave, sometimes in the middle of a series of changes.
func TestHeavy_PlanRandomHistories(t *testing.T) {
	t.Parallel()
	changes, stops := 0, 0
	for seed := range uint64(400) {
		c := newModelCluster(seed)
		if err := c.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		changes += c.changes
		stops += c.stops
	}
	t.Logf("%d changes, members stopped %d times", changes, stops)
	if changes < 5_000 || stops < 5_000 {
		t.Errorf("%d changes, members stopped %d times: too few to say anything", changes, stops)
	}
}
