package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// A planError describes an invariant of [NextChange] that a change violates.
type planError struct {
	change  Change
	members []Peer
	rule    string
}

func (f *planError) Error() string {
	return fmt.Sprintf("%s\nchange: %v %s (%s)\nmembers: %s", f.rule, f.change.Action, f.change.ID, f.change.Reason, describePeers(f.members))
}

func describePeers(members []Peer) string {
	var all []string
	for _, m := range members {
		text := m.ID
		for _, w := range []struct {
			name string
			is   bool
		}{{"leader", m.Self}, {"voter", m.Voter && !m.Self}, {"leaving", m.Leaving}, {"unwilling", m.NonVoter}} {
			if w.is {
				text += " " + w.name
			}
		}
		all = append(all, fmt.Sprintf("%s silent=%v steady=%v lag=%d", text, m.Silent, m.Stable, m.Lag))
	}
	return strings.Join(all, ", ")
}

// hasQuorum reports whether the reachable voters form a majority without those for which gone
// returns true.
func hasQuorum(members []Peer, gone func(Peer) bool) bool {
	voters, reachable := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
			if m.Silent == 0 && !gone(m) {
				reachable++
			}
		}
	}
	return reachable*2 > voters
}

func noPeer(Peer) bool { return false }

// criticalVoters returns the members that are single points of failure.
func criticalVoters(members []Peer, gone func(Peer) bool) []string {
	var ids []string
	for _, m := range members {
		if m.Silent == 0 && !gone(m) && !hasQuorum(members, func(o Peer) bool { return o.ID == m.ID || gone(o) }) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// checkChange returns an error if the change violates an invariant.
func checkChange(members []Peer, c Change, l Limits) error {
	i := slices.IndexFunc(members, func(m Peer) bool { return m.ID == c.ID })
	if i < 0 {
		return &planError{c, members, "a change must refer to an existing member"}
	}
	next := afterChange(members, c)
	rule := memberViolation(members[i], c, l)
	switch {
	case rule != "":
	case !hasQuorum(next, noPeer):
		rule = "a change must not depend on an unreachable member"
	case !hasQuorum(members, noPeer) && (!members[i].Leaving || c.Action != Remove):
		rule = "without a quorum, only members that have left may be removed"
	default:
		rule = safetyViolation(members, members[i], c)
	}
	if rule != "" {
		return &planError{c, members, rule}
	}
	return nil
}

// memberViolation returns the invariant that the change violates for the affected member, or "".
func memberViolation(m Peer, c Change, l Limits) string {
	dead := m.Silent >= l.DeadAfter
	switch {
	case m.Self:
		return "the leader must not change itself"
	case c.Reason == "" || c.Addr != m.Addr:
		return "a change must have a reason and the member's address"
	case c.Action == Promote && (m.Voter || m.Silent > 0 || m.Leaving || m.NonVoter || m.Lag > l.MaxLag):
		return "only an eligible non-voter that is reachable and caught up may be promoted"
	case c.Action == Demote && (!m.Voter || dead && !m.NonVoter || m.Leaving):
		return "only a voter that is alive and not leaving may be demoted"
	case c.Action == Remove && !dead && !m.Leaving:
		return "only a dead or leaving member may be removed"
	}
	return ""
}

// safetyViolation returns the fault-tolerance invariant that the change violates, or "". Leaving
// members count as unreachable, because they will stop soon in any case.
func safetyViolation(members []Peer, m Peer, c Change) string {
	next := afterChange(members, c)
	leaves := func(m Peer) bool { return m.Leaving && !m.Self }
	switch {
	case c.Action == Promote:
		voters := countPeers(members, func(m Peer) bool { return m.Voter })
		if voters > 1 && len(onlyIn(criticalVoters(next, noPeer), criticalVoters(members, noPeer))) > 0 {
			return "a promotion must not add a single point of failure"
		}
	case c.Action == Demote && m.NonVoter:
		return "" // the member asked not to vote
	case hasQuorum(members, leaves) && len(onlyIn(criticalVoters(next, leaves), criticalVoters(members, leaves))) > 0:
		return "a change must not add a single point of failure"
	}
	if c.Action == Remove && m.Voter && !m.Leaving && !slices.ContainsFunc(members, leaves) {
		others := countPeers(next, func(m Peer) bool {
			return !m.Leaving && !m.NonVoter && m.Silent < time.Minute && (m.Voter || m.Silent == 0)
		})
		if others < 3 {
			return "a dead voter may be removed only if three other members can vote"
		}
	}
	return ""
}

func onlyIn(ids, known []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(known, id) })
}

// converge applies changes until there are none and returns the resulting members.
func converge(members []Peer, l Limits) ([]Peer, error) {
	for range 3 * len(members) {
		c, ok := NextChange(members, l)
		if !ok {
			return members, nil
		}
		if err := checkChange(members, c, l); err != nil {
			return members, err
		}
		members = afterChange(members, c)
	}
	return members, fmt.Errorf("no end of changes: %s", describePeers(members))
}

// isConverged reports whether the members are in a steady state. Each member is either dead or
// stable, and none is about to leave or lose its vote.
func isConverged(members []Peer, l Limits) bool {
	return !slices.ContainsFunc(members, func(m Peer) bool {
		return m.Leaving || m.NonVoter && m.Voter || m.Lag > l.MaxLag || m.Silent == 0 && m.Stable < l.StableFor ||
			m.Silent > 0 && m.Silent < l.DeadAfter
	})
}

// checkConverged returns an error if members in a steady state have the wrong configuration.
func checkConverged(members []Peer, l Limits) error {
	if !isConverged(members, l) || !hasQuorum(members, noPeer) {
		return nil
	}
	voters := countPeers(members, func(m Peer) bool { return m.Voter })
	dead := countPeers(members, func(m Peer) bool { return m.Voter && m.Silent > 0 })
	idle := countPeers(members, func(m Peer) bool { return !m.Voter && m.Silent > 0 })
	able := countPeers(members, func(m Peer) bool { return m.Silent == 0 && !m.NonVoter })
	want := 1
	for want+2 <= min(l.MaxVoters, able) {
		want += 2
	}
	switch {
	case voters%2 == 0:
		return fmt.Errorf("%d voters at rest: %s", voters, describePeers(members))
	case idle > 0:
		return fmt.Errorf("%d dead non-voters at rest: %s", idle, describePeers(members))
	case able >= 3 && dead > 0:
		return fmt.Errorf("%d dead voters at rest: %s", dead, describePeers(members))
	case dead == 0 && voters != want:
		return fmt.Errorf("%d voters at rest, want %d: %s", voters, want, describePeers(members))
	}
	return shortSilence(members, l)
}

// shortSilence returns an error if an outage shorter than DeadAfter causes a change.
func shortSilence(members []Peer, l Limits) error {
	for set := range 1 << len(members) {
		quiet := slices.Clone(members)
		for i := range quiet {
			if set&(1<<i) != 0 && !quiet[i].Self && quiet[i].Silent == 0 {
				quiet[i].Silent, quiet[i].Stable = l.DeadAfter-1, 0
			}
		}
		if c, ok := NextChange(quiet, l); ok {
			return &planError{c, quiet, "an outage shorter than DeadAfter must not cause a change"}
		}
	}
	return nil
}

// peerKinds returns every kind of non-leader member that NextChange distinguishes.
func peerKinds() []Peer {
	var all []Peer
	for _, voter := range []bool{true, false} {
		for _, intent := range []Peer{{}, {Leaving: true}, {NonVoter: true}} {
			for _, state := range []Peer{
				{Stable: time.Hour},
				{Stable: time.Second},
				{Stable: time.Hour, Lag: 1001},
				{Silent: time.Second},
				{Silent: time.Hour},
			} {
				state.Voter, state.Leaving, state.NonVoter = voter, intent.Leaving, intent.NonVoter
				all = append(all, state)
			}
		}
	}
	return all
}

// TestHeavy_PlanExhaustive checks every cluster of a leader and up to four other members. Each change
// must keep the invariants, and the changes must end in the correct configuration.
func TestHeavy_PlanExhaustive(t *testing.T) {
	t.Parallel()
	l := planLimits()
	all := peerKinds()
	clusters, changed, converged := 0, 0, 0
	var try func(members []Peer, from int) error
	try = func(members []Peer, from int) error {
		clusters++
		settled, err := converge(members, l)
		if err == nil {
			err = checkConverged(settled, l)
		}
		if err != nil {
			return fmt.Errorf("%w\nbegun as %s", err, describePeers(members))
		}
		if !slices.Equal(settled, members) {
			changed++
		}
		if isConverged(settled, l) {
			converged++
		}
		if len(members) == 5 {
			return nil
		}
		for i := from; i < len(all); i++ {
			m := all[i]
			m.ID = string(rune('a' + len(members)))
			m.Addr = m.ID + ":7000"
			if err := try(append(slices.Clone(members), m), i); err != nil {
				return err
			}
		}
		return nil
	}
	for _, intent := range []Peer{{}, {Leaving: true}, {NonVoter: true}} {
		intent.ID, intent.Addr, intent.Self, intent.Voter, intent.Stable = "a", "a:7000", true, true, time.Hour
		if err := try([]Peer{intent}, 0); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d clusters, %d of them changed, %d came to rest", clusters, changed, converged)
	if changed < clusters/2 || converged < clusters/100 {
		t.Errorf("of %d clusters %d changed and %d came to rest: too few to say anything", clusters, changed, converged)
	}
}
