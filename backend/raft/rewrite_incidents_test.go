package raft

import (
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestRewriteNeedsEveryMemberAndEndsInASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		client := c.client()
		entries := []core.Entry{{Key: "a", Time: time.Now(), Data: []byte("secret"), Incident: true}}
		if _, err := client.Apply(t.Context(), []core.Op{{Old: core.Record{Key: "a"}, History: entries}}); err != nil {
			t.Fatal(err)
		}
		entries[0].Data = []byte("erased")

		follower := (c.leader() + 1) % 3
		c.kill(follower)
		if err := client.RewriteIncidents(t.Context(), entries); !errors.Is(err, core.ErrRefused) {
			t.Errorf("without a member: %v", err)
		}
		c.restart(follower)
		if _, err := c.mem[c.leader()].node.proposeIfSupported(t.Context(), codec.LastKind+1, nil); !errors.Is(err, core.ErrRefused) {
			t.Errorf("for a kind that the members do not know: %v", err)
		}
		if err := client.RewriteIncidents(t.Context(), entries); err != nil {
			t.Fatal(err)
		}

		time.Sleep(5 * time.Second)
		for i, member := range c.mem {
			got, err := member.Log(t.Context(), core.LogQuery{Limit: 10})
			if err != nil || len(got) != 1 || string(got[0].Data) != "erased" {
				t.Errorf("member %d has %+v, %v", i, got, err)
			}
			if member.node.raft.Stats()["last_snapshot_index"] == "0" {
				t.Errorf("member %d has no snapshot", i)
			}
		}
	})
}
