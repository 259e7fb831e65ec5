package raft

import (
	"fmt"
	"testing"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestRelease_LargeBatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startCluster(t, 1).client()
		r, _ := s.impl.(*remoteClient)
		q := storetest.LargeBatch(t, s)

		q.Keys = q.Keys[:6]
		recs, err := readRemote(t.Context(), r, pathGet, 0, q, codec.AppendGetQuery, codec.DecodeRecords)
		if err != nil || len(recs) != 4 {
			t.Errorf("the first page has %d records, want 4: %v", len(recs), err)
		}
	})
}

func TestSlowWatchReportsGaps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startCluster(t, 1).client()
		storetest.WatchGap(t, s, func() {
			for batch := range 10 {
				ops := make([]core.Op, core.MaxBatch)
				for i := range ops {
					ops[i] = core.Op{Old: core.Record{Key: fmt.Sprintf("%d/%0200d", batch, i)}, Announce: true}
				}
				if _, err := s.Apply(t.Context(), ops); err != nil {
					t.Fatal(err)
				}
			}
		})
	})
}

func TestTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { storetest.Topics(t, startCluster(t, 1).client()) })
}
