package transport

import (
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
)

// maxMessageBytes is the approximate limit on the size of the entries in one AppendEntries RPC.
// hashicorp/raft limits only the number of entries and uses a fixed timeout. On a slow link, an RPC
// with hundreds of large entries would time out on every attempt.
const maxMessageBytes = 1 << 20

// leaderCheckInterval is how often a sender that waits for an unreachable follower checks that it is still the leader.
const leaderCheckInterval = 500 * time.Millisecond

// A Transport wraps the transport of hashicorp/raft. It splits large AppendEntries requests into
// several RPCs. It returns at most one replication error while a follower is unreachable, because
// each error doubles the library's backoff, up to ten seconds. It also passes all incoming requests
// to Raft's main loop (see inbound.go and the files that it calls), refuses the requests of a
// deposed leader (see ended_term.go), pushes the commit index to followers (see commit_push.go),
// and holds back a follower's replies while its address changes (see address_change.go).
type Transport struct {
	*hraft.NetworkTransport

	logs   hraft.LogStore
	member Member
	pusher *commitPusher
	hold   atomic.Pointer[replyHold] // the latest hold, which stays here after its release

	requests   chan hraft.RPC // read by Raft's main loop
	heartbeats chan hraft.RPC // heartbeats on their way to requests
	closed     chan struct{}
	closeOnce  sync.Once

	mu          sync.Mutex
	progress    map[hraft.ServerID]sendProgress  // followers that have received part of a split request
	matched     map[hraft.ServerID]sendProgress  // the end of the last RPC that each follower accepted
	unreachable map[hraft.ServerID]chan struct{} // unreachable followers; each channel is closed when the follower responds
}

// A Member gives a Transport access to the state of the local Raft instance.
type Member struct {
	IsLeaderOf   func(hraft.ServerID) bool // reports whether this member is still the leader of another
	IsCandidate  func() bool               // called only after Start
	CurrentTerm  func() uint64             // returns 0 until Raft has started
	CommitIndex  func() uint64             // returns 0 until Raft has started
	AppliedIndex func() uint64             // returns 0 until Raft has started
}

// New wraps a transport of hashicorp/raft for the member whose log is logs. The Transport must be
// started and closed.
func New(inner *hraft.NetworkTransport, logs hraft.LogStore, member Member) *Transport {
	t := &Transport{
		NetworkTransport: inner,
		logs:             logs,
		member:           member,
		requests:         make(chan hraft.RPC),
		heartbeats:       make(chan hraft.RPC, 1),
		closed:           make(chan struct{}),
		progress:         map[hraft.ServerID]sendProgress{},
		matched:          map[hraft.ServerID]sendProgress{},
		unreachable:      map[hraft.ServerID]chan struct{}{},
	}
	t.pusher = newCommitPusher(member, t.sendPush)
	return t
}

// sendProgress identifies the last entry that a follower accepted from this leader in a term.
type sendProgress struct{ term, index uint64 }

// AppendEntries sends entries to a follower. A failed heartbeat returns its error immediately. Any
// other failed request blocks until the follower is reachable again or this member stops being its
// leader. Except for a heartbeat, no request returns while the follower's address changes.
func (t *Transport) AppendEntries(id hraft.ServerID, target hraft.ServerAddress, args *hraft.AppendEntriesRequest, resp *hraft.AppendEntriesResponse) error {
	if err := t.checkTerm(args.Term); err != nil {
		return err
	}
	heartbeat := len(args.Entries) == 0 && args.PrevLogEntry == 0
	if !heartbeat {
		t.pusher.suspend(id)
		defer t.awaitAddressChange(id)
	}
	err := t.send(id, target, args, resp)
	if err == nil && resp.Success && !heartbeat {
		t.recordMatch(id, sendProgress{args.Term, args.PrevLogEntry + uint64(len(args.Entries))})
		t.pusher.acknowledged(id, target, *args)
	}
	switch {
	case err == nil:
		t.markReachable(id)
	case !heartbeat:
		t.waitReachable(id)
	}
	return err
}

// AppendEntriesPipeline declines, so that every request passes through AppendEntries. With a
// pipeline, a follower could also fall behind during a disk stall and never catch up.
func (t *Transport) AppendEntriesPipeline(hraft.ServerID, hraft.ServerAddress) (hraft.AppendPipeline, error) {
	return nil, hraft.ErrPipelineReplicationNotSupported
}

// MatchIndex returns the index up to which a follower has acknowledged this leader's log in the
// given term, or 0 if it has acknowledged nothing.
func (t *Transport) MatchIndex(id hraft.ServerID, term uint64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.matched[id].term != term {
		return 0
	}
	return t.matched[id].index
}

// recordMatch records a follower's acknowledgement. It forgets those of earlier terms, which may be
// from members that have left.
func (t *Transport) recordMatch(id hraft.ServerID, p sendProgress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.matched[id].term < p.term {
		maps.DeleteFunc(t.matched, func(_ hraft.ServerID, old sendProgress) bool { return old.term < p.term })
	}
	t.matched[id] = p
}

// markReachable wakes the goroutines that wait for the member in waitReachable.
func (t *Transport) markReachable(id hraft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.unreachable[id]; c != nil {
		close(c)
		delete(t.unreachable, id)
	}
}

// waitReachable waits until the member responds, or until this member is no longer its leader.
func (t *Transport) waitReachable(id hraft.ServerID) {
	t.mu.Lock()
	c := t.unreachable[id]
	if c == nil {
		c = make(chan struct{})
		t.unreachable[id] = c
	}
	t.mu.Unlock()
	for t.member.IsLeaderOf(id) {
		select {
		case <-c:
			return
		case <-time.After(leaderCheckInterval):
		}
	}
}

// send sends the entries in as many RPCs as necessary. It stops at the first RPC that the follower
// rejects, and that rejection applies to the whole request. After an error, the next attempt skips
// the entries that were already accepted.
func (t *Transport) send(id hraft.ServerID, target hraft.ServerAddress, args *hraft.AppendEntriesRequest, resp *hraft.AppendEntriesResponse) error {
	if entriesPerMessage(args.Entries) == len(args.Entries) {
		return t.sendMessage(id, target, *args, resp)
	}
	message := *args
	for rest := t.unsent(id, args); ; {
		if done := len(args.Entries) - len(rest); done > 0 {
			last := args.Entries[done-1]
			message.PrevLogEntry, message.PrevLogTerm = last.Index, last.Term
		}
		n := entriesPerMessage(rest)
		message.Entries, rest = rest[:n], rest[n:]
		var reply hraft.AppendEntriesResponse
		if err := t.sendMessage(id, target, message, &reply); err != nil {
			return fmt.Errorf("could not send a batch of %d log entries (another %d entries are still unsent): %w", n, len(rest), err)
		}
		if *resp = reply; len(rest) == 0 || !reply.Success {
			t.setProgress(id, sendProgress{})
			return nil
		}
		accepted := sendProgress{args.Term, message.Entries[n-1].Index}
		t.setProgress(id, accepted)
		t.recordMatch(id, accepted)
	}
}

// sendMessage sends one RPC, whose commit index it limits to the RPC's last entry. A follower of
// hashicorp/raft commits up to the end of its own log, but its later entries may be uncommitted
// ones from an earlier leader.
func (t *Transport) sendMessage(id hraft.ServerID, target hraft.ServerAddress, message hraft.AppendEntriesRequest, resp *hraft.AppendEntriesResponse) error {
	message.LeaderCommitIndex = min(message.LeaderCommitIndex, message.PrevLogEntry+uint64(len(message.Entries)))
	return t.NetworkTransport.AppendEntries(id, target, &message, resp)
}

// unsent returns the entries that the follower has not accepted yet. A term has only one leader, so
// entries accepted in this term cannot have been overwritten.
func (t *Transport) unsent(id hraft.ServerID, args *hraft.AppendEntriesRequest) []*hraft.Log {
	t.mu.Lock()
	defer t.mu.Unlock()
	first, sent := args.Entries[0].Index, t.progress[id]
	if sent.term != args.Term || sent.index < first || sent.index-first >= uint64(len(args.Entries)) {
		return args.Entries
	}
	return args.Entries[sent.index-first+1:]
}

// setProgress records a follower's progress. The zero value deletes the record.
func (t *Transport) setProgress(id hraft.ServerID, p sendProgress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p == (sendProgress{}) {
		delete(t.progress, id)
		return
	}
	t.progress[id] = p
}

// entriesPerMessage returns how many of the leading entries fit into one RPC.
func entriesPerMessage(entries []*hraft.Log) int {
	var size int64
	for i, e := range entries {
		if size += codec.EntrySize(e); size > maxMessageBytes && i > 0 {
			return i
		}
	}
	return len(entries)
}
