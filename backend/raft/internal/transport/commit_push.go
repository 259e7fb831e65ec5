package transport

import (
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

// hashicorp/raft reports a commit to a follower only with the next entry, or after its commit
// timeout. This file reports it sooner, with an empty AppendEntries request: a push. The safety
// argument is in DESIGN.md, under "Pushing the commit index".

// pushDelay is how long a push waits for another entry, which would carry the commit index itself.
const pushDelay = time.Millisecond

// A push is an empty request that follows the last entry that a follower has acknowledged.
type push struct {
	target  hraft.ServerAddress
	request hraft.AppendEntriesRequest
}

// A commitPusher sends the commit index to the followers to which Raft has nothing else to send.
type commitPusher struct {
	member Member
	send   func(hraft.ServerID, push)

	mu      sync.Mutex
	waiting map[hraft.ServerID]push // followers that await a commit, with the commit index that they were last sent
	active  map[hraft.ServerID]bool // followers with a push that is scheduled or in flight
}

func newCommitPusher(member Member, send func(hraft.ServerID, push)) *commitPusher {
	return &commitPusher{member: member, send: send, waiting: map[hraft.ServerID]push{}, active: map[hraft.ServerID]bool{}}
}

// PushCommit sends the commit index to the followers that need it. It does not block. The leader
// calls it after each commit.
func (t *Transport) PushCommit() { t.pusher.committed() }

// PushCommitNow is like PushCommit, for a leader that knows that no entry follows within pushDelay.
func (t *Transport) PushCommitNow() { t.pusher.pushAll() }

// sendPush ignores the result, because Raft's own requests repeat the commit index and discover a
// later term.
func (t *Transport) sendPush(id hraft.ServerID, p push) {
	_ = t.sendMessage(id, p.target, p.request, &hraft.AppendEntriesResponse{})
}

// suspend stops the pushes to a follower until its next acknowledgement.
func (c *commitPusher) suspend(id hraft.ServerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiting, id)
}

// acknowledged records that a follower has accepted a request. Other followers may have committed
// its entries already.
func (c *commitPusher) acknowledged(id hraft.ServerID, target hraft.ServerAddress, request hraft.AppendEntriesRequest) {
	if n := len(request.Entries); n > 0 {
		last := request.Entries[n-1]
		request.PrevLogEntry, request.PrevLogTerm = last.Index, last.Term
	}
	request.Entries = nil

	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting[id] = push{target, request}
	c.schedule(id)
}

func (c *commitPusher) committed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.waiting {
		c.schedule(id)
	}
}

func (c *commitPusher) pushAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.waiting {
		go c.pushIfDue(id)
	}
}

// schedule starts the delay of a push, if one is due and none is active. The caller must hold c.mu.
func (c *commitPusher) schedule(id hraft.ServerID) {
	if _, due := c.next(id); due && !c.active[id] {
		c.active[id] = true
		time.AfterFunc(pushDelay, func() { c.deliver(id) })
	}
}

// deliver sends a push if it is still due, and schedules another for the commits in the meantime.
func (c *commitPusher) deliver(id hraft.ServerID) {
	c.pushIfDue(id)

	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.active, id)
	c.schedule(id)
}

func (c *commitPusher) pushIfDue(id hraft.ServerID) {
	c.mu.Lock()
	p, due := c.next(id)
	if due {
		c.waiting[id] = p
	}
	c.mu.Unlock()

	if due {
		c.send(id, p)
	}
}

// next returns the push that is due to a follower, if any. It forgets a follower that can get no
// further push. The caller must hold c.mu.
func (c *commitPusher) next(id hraft.ServerID) (p push, due bool) {
	p, ok := c.waiting[id]
	if !ok {
		return push{}, false
	}
	sent := p.request.LeaderCommitIndex

	// The term must be read after the index. The commit index of a later term refers to another
	// leader's log, which may have replaced the entries that the follower acknowledged.
	commit := c.member.CommitIndex()
	if c.member.CurrentTerm() != p.request.Term || sent >= p.request.PrevLogEntry {
		delete(c.waiting, id)
		return push{}, false
	}
	p.request.LeaderCommitIndex = commit // sendMessage limits it to the acknowledged entry
	return p, commit > sent
}
