package semaphore

import (
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
)

func TestGroupGrants(t *testing.T) {
	sessions := map[string]step.Liveness{"a": step.Alive, "b": step.Alive, "c": step.Dead}
	live := func(s string) step.Liveness { return sessions[s] }
	pod := func(name string, limit int, jobs ...string) Member {
		return Member{Pod: name, Session: name, Jobs: jobs, Limit: limit}
	}
	waiting := func(name string, least int, since ...clock.Micros) Member {
		return Member{Pod: name, Session: name, Waits: since, WaitLimit: least}
	}
	cases := []struct {
		name     string
		others   []Member
		me       Member
		requests []Request
		want     []string
	}{
		{"all slots are free", nil, pod("a", 0), []Request{{Job: "x", Limit: 2, Since: 1}, {Job: "y", Limit: 2, Since: 2}, {Job: "z", Limit: 2, Since: 3}}, []string{"x", "y"}},
		{"this pod and another each hold a slot", []Member{pod("b", 3, "p")}, pod("a", 3, "q"), []Request{{Job: "x", Limit: 3, Since: 1}, {Job: "y", Limit: 3, Since: 2}}, []string{"x"}},
		{"slots of a dead pod are free", []Member{pod("c", 1, "p")}, pod("a", 0), []Request{{Job: "x", Limit: 1, Since: 1}}, []string{"x"}},
		{"an earlier waiter goes first", []Member{waiting("b", 1, 4)}, pod("a", 0), []Request{{Job: "x", Limit: 1, Since: 5}}, nil},
		{"slots that an earlier waiter does not need are granted", []Member{waiting("b", 2, 4)}, pod("a", 0), []Request{{Job: "x", Limit: 2, Since: 5}}, []string{"x"}},
		{"a later waiter does not go first", []Member{waiting("b", 1, 6)}, pod("a", 0), []Request{{Job: "x", Limit: 1, Since: 5}}, []string{"x"}},
		{"a remote waiter with limit 1 is not overtaken", []Member{pod("b", 3, "p"), waiting("d", 1, 4)}, pod("a", 0), []Request{{Job: "x", Limit: 3, Since: 5}}, nil},
		{"a local waiter with limit 1 is not overtaken", []Member{pod("b", 3, "p")}, pod("a", 0), []Request{{Job: "x", Limit: 1, Since: 4}, {Job: "y", Limit: 3, Since: 5}}, nil},
		{"a holder with limit 1 blocks all other runs", []Member{pod("b", 1, "p")}, pod("a", 0), []Request{{Job: "x", Limit: 3, Since: 5}}, nil},
	}
	for _, c := range cases {
		gs := State{Pods: c.others}
		next, granted := gs.Grant(c.me, c.requests, 0, live)
		if !slices.Equal(granted, c.want) {
			t.Errorf("%s: granted %q, want %q", c.name, granted, c.want)
		}
		reported := next.Member("a")
		if n := len(c.me.Jobs) + len(c.want); len(reported.Jobs) != n || len(reported.Waits) != len(c.requests)-len(c.want) {
			t.Errorf("%s: unexpected group entry %+v", c.name, reported)
		}
	}
}
