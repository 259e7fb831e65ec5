package raft

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestRewriteReachesEveryMemberAndEndsInASnapshot(t *testing.T) {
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
		if err := client.RewriteIncidents(t.Context(), entries); err != nil {
			t.Fatal(err)
		}
		c.restart(follower)

		time.Sleep(15 * time.Second)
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
