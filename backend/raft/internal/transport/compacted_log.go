package transport

import (
	hraft "github.com/hashicorp/raft"
)

// A follower of hashicorp/raft looks in its log for the entry that precedes a request. If a snapshot
// has replaced that entry, the follower rejects the request, receives the snapshot again, and then
// rejects the same request again. One lost reply after a snapshot starts that loop.

// skipCompacted removes the applied entries from a request that starts before this member's log, and
// turns off the check of the preceding entry. Applied entries are committed, so they match the log
// of every leader whose term the main loop accepts.
func (t *Transport) skipCompacted(request *hraft.AppendEntriesRequest) {
	previous, applied := request.PrevLogEntry, t.member.AppliedIndex()
	if previous > applied {
		return
	}
	first, err := t.logs.FirstIndex()
	if inLog := first != 0 && first <= previous; err != nil || inLog {
		return
	}
	count := uint64(len(request.Entries))
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, previous+count) // as sendMessage does
	request.Entries = request.Entries[min(applied-previous, count):]
	request.PrevLogEntry, request.PrevLogTerm = 0, 0
}
