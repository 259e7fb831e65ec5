package core

import (
	"slices"
	"testing"
)

func TestGroupGrants(t *testing.T) {
	sessions := map[string]liveness{"a": alive, "b": alive, "c": dead}
	live := func(s string) liveness { return sessions[s] }
	pod := func(name string, limit int, jobs ...string) groupMember {
		return groupMember{Pod: name, Session: name, Jobs: jobs, Limit: limit}
	}
	waiting := func(name string, least int, since ...micros) groupMember {
		return groupMember{Pod: name, Session: name, Waits: since, WaitLimit: least}
	}
	cases := []struct {
		name     string
		others   []groupMember
		me       groupMember
		requests []slotRequest
		want     []string
	}{
		{"all slots are free", nil, pod("a", 0), []slotRequest{{job: "x", limit: 2, since: 1}, {job: "y", limit: 2, since: 2}, {job: "z", limit: 2, since: 3}}, []string{"x", "y"}},
		{"this pod and another each hold a slot", []groupMember{pod("b", 3, "p")}, pod("a", 3, "q"), []slotRequest{{job: "x", limit: 3, since: 1}, {job: "y", limit: 3, since: 2}}, []string{"x"}},
		{"slots of a dead pod are free", []groupMember{pod("c", 1, "p")}, pod("a", 0), []slotRequest{{job: "x", limit: 1, since: 1}}, []string{"x"}},
		{"an earlier waiter goes first", []groupMember{waiting("b", 1, 4)}, pod("a", 0), []slotRequest{{job: "x", limit: 1, since: 5}}, nil},
		{"slots that an earlier waiter does not need are granted", []groupMember{waiting("b", 2, 4)}, pod("a", 0), []slotRequest{{job: "x", limit: 2, since: 5}}, []string{"x"}},
		{"a later waiter does not go first", []groupMember{waiting("b", 1, 6)}, pod("a", 0), []slotRequest{{job: "x", limit: 1, since: 5}}, []string{"x"}},
		{"a remote waiter with limit 1 is not overtaken", []groupMember{pod("b", 3, "p"), waiting("d", 1, 4)}, pod("a", 0), []slotRequest{{job: "x", limit: 3, since: 5}}, nil},
		{"a local waiter with limit 1 is not overtaken", []groupMember{pod("b", 3, "p")}, pod("a", 0), []slotRequest{{job: "x", limit: 1, since: 4}, {job: "y", limit: 3, since: 5}}, nil},
		{"a holder with limit 1 blocks all other runs", []groupMember{pod("b", 1, "p")}, pod("a", 0), []slotRequest{{job: "x", limit: 3, since: 5}}, nil},
	}
	for _, c := range cases {
		gs := groupState{Pods: c.others}
		next, granted := gs.grant(c.me, c.requests, 0, live)
		if !slices.Equal(granted, c.want) {
			t.Errorf("%s: granted %q, want %q", c.name, granted, c.want)
		}
		reported := next.member("a")
		if n := len(c.me.Jobs) + len(c.want); len(reported.Jobs) != n || len(reported.Waits) != len(c.requests)-len(c.want) {
			t.Errorf("%s: unexpected group entry %+v", c.name, reported)
		}
	}
}
