package transport

import (
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The target of a transfer loses term 2 to another member, which sends one request and fails
// (hashicorp/raft issue 759). The third voter needs the target's vote.
func TestDefeatedTransferTargetStillVotes(t *testing.T) {
	for name, send := range map[string]func(*memberRig){
		"entries":    func(r *memberRig) { r.replicate(appendRequest(2, 1, 1, 1)) },
		"a snapshot": func(r *memberRig) { r.sendSnapshot(2, 2, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newMemberRig(t).start(votersEntry(1, 3))
				timeoutNow := &hraft.TimeoutNowRequest{ProtocolVersion: hraft.ProtocolVersionMax}
				if err := r.remote.TimeoutNow(rigAddr, rigAddr, timeoutNow, &hraft.TimeoutNowResponse{}); err != nil {
					t.Fatal(err)
				}
				send(r)
				time.Sleep(10 * rigElection)

				request := &hraft.RequestPreVoteRequest{
					ProtocolVersion: hraft.ProtocolVersionMax, ID: []byte(peerAddr), Addr: []byte(peerAddr),
					Term: 3, LastLogIndex: 3, LastLogTerm: 2,
				}
				var response hraft.RequestPreVoteResponse
				if err := r.remote.RequestPreVote(rigAddr, rigAddr, request, &response); err != nil || !response.Granted {
					t.Errorf("the member responded with %+v and the error %v", response, err)
				}
				if term := r.raft.CurrentTerm(); term != 2 {
					t.Errorf("the member is in term %d, which would depose the leader of term 2", term)
				}
			})
		})
	}
}
