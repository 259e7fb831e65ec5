package transport

import (
	"io"

	hraft "github.com/hashicorp/raft"
)

// After a lost reply or a delayed request, a member can receive a snapshot whose entries it already
// has. hashicorp/raft installs it anyway, which rolls back the state machine (its issue 767) and the
// configuration (its issue 760).

// receiveSnapshot installs a snapshot, or only acknowledges it if this member does not need it.
func (t *Transport) receiveSnapshot(rpc hraft.RPC, install *hraft.InstallSnapshotRequest) {
	if !t.hasEntriesOf(install) {
		t.installSnapshot(rpc, install)
		return
	}
	go func() {
		_, err := io.Copy(io.Discard, rpc.Reader) // the leader reads the response only after it has sent the data
		rpc.Respond(&hraft.InstallSnapshotResponse{Term: install.Term, Success: true}, err)
	}()
}

// hasEntriesOf reports whether this member accepts the sender's term, and has the snapshot's last
// entry in its log or has applied it. An empty AppendEntries request makes the main loop compare the
// term and the entry.
func (t *Transport) hasEntriesOf(install *hraft.InstallSnapshotRequest) bool {
	response := t.call(hraft.RPC{Command: &hraft.AppendEntriesRequest{
		RPCHeader:    install.RPCHeader,
		Term:         install.Term,
		PrevLogEntry: install.LastLogIndex,
		PrevLogTerm:  install.LastLogTerm,
	}})
	result, ok := response.Response.(*hraft.AppendEntriesResponse)
	if !ok || result.Term != install.Term {
		return false
	}
	return result.Success || install.LastLogIndex <= t.member.AppliedIndex()
}
