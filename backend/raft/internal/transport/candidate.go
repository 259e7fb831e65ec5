package transport

import (
	hraft "github.com/hashicorp/raft"
)

// The target of a leadership transfer remains a candidate when it hears from another member that has
// won the term (hashicorp/raft issue 759), but records that member as its leader. Only a follower
// notices that its leader has failed, so the candidate would refuse its vote to all others for ever.

// withoutLeader returns a copy of a leader's request that does not name the sender, and returns any
// other request unchanged. A candidate that steps down learns the leader from the next request.
func withoutLeader(command any) any {
	switch request := command.(type) {
	case *hraft.AppendEntriesRequest:
		anonymous := *request
		anonymous.ID, anonymous.Addr = nil, nil
		anonymous.Leader = nil //nolint:staticcheck // Raft reads this deprecated field if Addr is empty
		return &anonymous
	case *hraft.InstallSnapshotRequest:
		anonymous := *request
		anonymous.ID, anonymous.Addr, anonymous.Leader = nil, nil, nil
		return &anonymous
	default:
		return command
	}
}
