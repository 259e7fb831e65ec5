package transport

import (
	"errors"
	"testing"
	"testing/synctest"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The member has five entries of term 1. Entry 4 adds a third voter, whom no snapshot contains.
func TestSnapshotRollsNothingBack(t *testing.T) {
	for name, c := range map[string]struct {
		committed                 uint64
		compacted                 bool
		term, lastIndex, lastTerm uint64 // of the snapshot
		acknowledged              bool
		applied                   uint64
		voters                    int
	}{
		"its last entry is uncommitted": {committed: 1, term: 2, lastIndex: 3, lastTerm: 1, acknowledged: true, applied: 1, voters: 3},
		"its last entry is applied":     {committed: 5, term: 2, lastIndex: 3, lastTerm: 1, acknowledged: true, applied: 5, voters: 3},
		"its last entry is compacted":   {committed: 5, compacted: true, term: 2, lastIndex: 3, lastTerm: 1, acknowledged: true, applied: 5, voters: 3},
		"its term has ended":            {committed: 5, term: 1, lastIndex: 3, lastTerm: 1, applied: 5, voters: 3},
		"its last entry conflicts":      {committed: 1, term: 2, lastIndex: 3, lastTerm: 2, acknowledged: true, applied: 3, voters: 2},
		"its last entry is missing":     {committed: 1, term: 2, lastIndex: 9, lastTerm: 2, acknowledged: true, applied: 9, voters: 2},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				command := func(index uint64) *hraft.Log { return &hraft.Log{Index: index, Term: 1} }
				r := newMemberRig(t).start(votersEntry(1, 2), command(2), command(3), votersEntry(4, 3), command(5))
				commit := appendRequest(2, 5, 1, 0)
				commit.LeaderCommitIndex = c.committed
				r.replicate(commit)
				synctest.Wait()
				if c.compacted {
					if err := r.raft.Snapshot().Error(); err != nil {
						t.Fatal(err)
					}
				}

				if acknowledged := r.sendSnapshot(c.term, c.lastIndex, c.lastTerm); acknowledged != c.acknowledged {
					t.Errorf("the snapshot is acknowledged: %v, want %v", acknowledged, c.acknowledged)
				}
				if applied, count := r.raft.AppliedIndex(), r.voterCount(); applied != c.applied || count != c.voters {
					t.Errorf("the member has applied entry %d and knows %d voters, want %d and %d", applied, count, c.applied, c.voters)
				}
			})
		})
	}
}

// The entries arrive while the member restarts from a snapshot that covers them (hashicorp/raft
// issue 761).
func TestDelayedEntriesRollNothingBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newMemberRig(t)
		sink, err := r.snapshots.Create(hraft.SnapshotVersionMax, 4, 1, voters(3), 4, r.transport)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write(emptyState)
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}

		delayed := appendRequest(1, 0, 0, 0)
		delayed.Entries = []*hraft.Log{votersEntry(1, 2)}
		go r.replicate(delayed)
		synctest.Wait()
		r.start()
		synctest.Wait()
		if count := r.voterCount(); count != 3 {
			t.Errorf("the member knows %d voters, want 3", count)
		}
	})
}
