package raft

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestLeaveDefault(t *testing.T) {
	const (
		three   = "192.0.2.1,192.0.2.2,192.0.2.3"
		remains = "remains a voter"
		shrinks = "from three voters to one"
	)
	for name, c := range map[string]struct {
		hosts, query string
		voters       int
		stay         bool
		logged       string
	}{
		"listed":               {three, "advertise=192.0.2.2:7000", 3, true, remains},
		"listed by name":       {"a,b,c", "advertise=b:7000", 3, true, remains},
		"listed, leave=true":   {three, "advertise=192.0.2.2:7000&leave=true", 3, false, ""},
		"listed non-voter":     {three, "advertise=192.0.2.2:7000&voter=false", 1, false, ""},
		"one of two":           {"a,b", "advertise=a:7000", 1, false, ""},
		"beyond the seeds":     {three, "advertise=192.0.2.4:7000", 5, false, ""},
		"behind a service":     {"service", "advertise=b:7000", 3, false, shrinks},
		"service, leave=false": {"service", "advertise=b:7000&leave=false", 3, true, ""},
		"local cluster":        {"127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", "advertise=127.0.0.1:4", 3, false, ""},
	} {
		s, err := ParseURL("raft://:" + escapedSecret + "x@" + c.hosts + "?dir=d&" + c.query)
		if err != nil || s.Stay != c.stay {
			t.Errorf("%s: Stay is %v, want %v; error: %v", name, s.Stay, c.stay, err)
		}

		var log strings.Builder
		servers := slices.Repeat([]hraft.Server{{Suffrage: hraft.Voter}}, c.voters)
		logDeparture(slog.New(slog.NewTextHandler(&log, nil)), &s, servers)
		if got := log.String(); !strings.Contains(got, c.logged) || c.logged == "" && got != "" {
			t.Errorf("%s: the log is %q, want %q", name, got, c.logged)
		}
	}
}

func TestListedMemberStaysOnlyAmongThreeVoters(t *testing.T) {
	listed, err := ParseURL("raft://127.0.0.1:1,127.0.0.1:2,127.0.0.1:3?dir=d&listen=127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	for members, voters := range map[int]int{2: 1, 3: 3} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.base.Stay, c.base.stayIsDefault = listed.Stay, listed.stayIsDefault
			c.awaitVoters(c.grow(members).mem[0], voters, members-voters)
			if err := c.mem[0].Close(); err != nil {
				t.Fatal(err)
			}
			if err := createOnce(t, c.mem[1], time.Minute, "after"); err != nil {
				t.Fatalf("a write after one of %d members has stopped: %v", members, err)
			}
			if got := len(c.mem[1].node.voters()); got != voters {
				t.Errorf("%d members left %d voters, want %d", members, got, voters)
			}
		})
	}
}
