package transport

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// The leader of term 2 stalls while it reads entry 3 for a follower, and its successor replaces that
// entry in the meantime (hashicorp/raft issue 778).
func TestDeposedLeaderDoesNotMixTwoLogs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newMemberRig(t)
		r.servePeer(func(request *hraft.AppendEntriesRequest) {
			for _, entry := range request.Entries {
				if entry.Term > request.Term {
					t.Errorf("the leader of term %d sent entry %d of term %d", request.Term, entry.Index, entry.Term)
				}
			}
		})
		r.start(votersEntry(1, 2))
		waitfor.Condition(t, "the leader has committed its first entry", func() bool { return r.raft.CommitIndex() == 2 })

		stalled, resume := make(chan struct{}), make(chan struct{})
		var read atomic.Bool
		r.logs.beforeRead.Store(new(func(index uint64) {
			if index == 3 && !read.Swap(true) {
				close(stalled)
				<-resume
			}
		}))
		r.raft.Apply([]byte("never committed"), 0)
		<-stalled
		r.replicate(appendRequest(3, 2, 2, 1))
		close(resume)
		time.Sleep(rigElection / 2)
	})
}

func TestRequestsOfAnEndedTermAreNotSent(t *testing.T) {
	for name, send := range map[string]func(*Transport) error{
		"entries": func(leader *Transport) error {
			return leader.AppendEntries("follower", followerAddr, appendRequest(2, 3, 1, 1), &hraft.AppendEntriesResponse{})
		},
		"a commit index": func(leader *Transport) error {
			request := appendRequest(2, 3, 1, 0)
			request.LeaderCommitIndex = 3
			return leader.AppendEntries("follower", followerAddr, request, &hraft.AppendEntriesResponse{})
		},
		"a heartbeat": func(leader *Transport) error {
			return leader.AppendEntries("follower", followerAddr, appendRequest(2, 0, 0, 0), &hraft.AppendEntriesResponse{})
		},
		"a snapshot": func(leader *Transport) error {
			request := &hraft.InstallSnapshotRequest{ProtocolVersion: hraft.ProtocolVersionMax, Term: 2}
			return leader.InstallSnapshot("follower", followerAddr, request, &hraft.InstallSnapshotResponse{}, strings.NewReader(""))
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newPushRig(t)
				r.term.Store(3)
				if err := send(r.leader); err == nil || r.follower.CurrentTerm() == 2 {
					t.Errorf("the error is %v, and the follower is in term %d", err, r.follower.CurrentTerm())
				}
			})
		})
	}
}

// The requests of a pipeline would bypass the check of the term.
func TestNoPipeline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, err := newPushRig(t).leader.AppendEntriesPipeline("follower", followerAddr)
		if !errors.Is(err, hraft.ErrPipelineReplicationNotSupported) {
			t.Errorf("the error is %v", err)
		}
	})
}
