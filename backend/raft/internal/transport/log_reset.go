package transport

import (
	"math"

	hraft "github.com/hashicorp/raft"
)

// When a member installs a snapshot, its storage may discard the log (see storage/stale_log.go).
// hashicorp/raft does not notice, because it caches the index and the term of the last entry, and
// would reject the leader's entries by comparing them with the cached ones (its issue 697).
//
// Only an AppendEntries request that replaces an entry lowers those values. The transport therefore
// passes the main loop a request that replaces the imaginary entry at index 0. That request never
// leaves this process, and changes nothing on disk.

// installSnapshot passes an InstallSnapshot request to the main loop. If the log is empty
// afterwards, it resets Raft's view of the log before any other request can append to it.
func (t *Transport) installSnapshot(rpc hraft.RPC, install *hraft.InstallSnapshotRequest) {
	response := t.call(rpc)
	if result, ok := response.Response.(*hraft.InstallSnapshotResponse); ok && result.Success && t.logIsEmpty() {
		t.deliver(unanswered(&hraft.AppendEntriesRequest{
			RPCHeader: install.RPCHeader,
			Term:      install.Term,
			Entries:   []*hraft.Log{{Index: 0, Term: 0, Type: hraft.LogNoop}},
		}))
	}
	rpc.Respond(response.Response, response.Error)
}

func (t *Transport) logIsEmpty() bool {
	last, err := t.logs.LastIndex()
	return err == nil && last == 0
}

// LogStore returns the log store to pass to Raft together with t.
func (t *Transport) LogStore() hraft.LogStore { return resettableLog{t.logs} }

// A resettableLog adds the imaginary entry at index 0 to a log store. That entry conflicts with any
// other, and replacing it has no effect.
type resettableLog struct{ hraft.LogStore }

// IsMonotonic implements [hraft.MonotonicLogStore].
func (l resettableLog) IsMonotonic() bool {
	m, ok := l.LogStore.(hraft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

func (l resettableLog) GetLog(index uint64, log *hraft.Log) error {
	if index == 0 {
		*log = hraft.Log{Term: math.MaxUint64, Type: hraft.LogNoop}
		return nil
	}
	return l.LogStore.GetLog(index, log)
}

func (l resettableLog) StoreLogs(logs []*hraft.Log) error {
	if len(logs) == 1 && logs[0].Index == 0 {
		return nil
	}
	return l.LogStore.StoreLogs(logs)
}

func (l resettableLog) DeleteRange(first, last uint64) error {
	return l.LogStore.DeleteRange(max(first, 1), last)
}
