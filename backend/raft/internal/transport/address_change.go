package transport

import (
	"context"
	"io"
	"time"

	hraft "github.com/hashicorp/raft"
)

// When a follower's address changes, the main loop of hashicorp/raft overwrites the leader's record
// of that follower. After a reply, updateLastAppended and handleStaleTerm read the record without
// its lock, which is a data race (hashicorp/raft issue 681 reports a similar read). The transport
// therefore holds back the follower's replies during the change. Replies to heartbeats pass, because
// the heartbeat goroutine reads the record under the lock.

// replyDrain is how long ChangeAddress lets Raft process a reply that was returned before the hold
// began, because Raft does not report when it is done. A goroutine that stalls for longer still races,
// but it reads only the ID, which does not change, or an address for a log message.
const replyDrain = 10 * time.Millisecond

// A replyHold holds back the replies of one follower until released is closed.
type replyHold struct {
	follower hraft.ServerID
	released <-chan struct{}
}

// ChangeAddress calls submit, which must pass the new address of member id to Raft, and returns its
// result. It holds back that member's replies to entries and snapshots until the main loop has
// handled the change, or ctx ends. It does not wait for the commit, which may need such a reply.
// Calls must not overlap.
func (t *Transport) ChangeAddress(ctx context.Context, id hraft.ServerID, submit func() hraft.IndexFuture) hraft.IndexFuture {
	ctx, release := context.WithCancel(ctx)
	defer release()
	t.hold.Store(&replyHold{id, ctx.Done()})
	time.Sleep(replyDrain)

	change := submit()

	// The main loop takes another request only after it has handled the change. It rejects this
	// empty request without any effect.
	select {
	case t.requests <- unanswered(nil):
	case <-ctx.Done():
	}
	return change
}

// awaitAddressChange waits while the replies of a follower are held back.
func (t *Transport) awaitAddressChange(id hraft.ServerID) {
	if h := t.hold.Load(); h != nil && h.follower == id {
		<-h.released
	}
}

// InstallSnapshot sends a snapshot to a follower, and holds back the reply during an address change.
func (t *Transport) InstallSnapshot(id hraft.ServerID, target hraft.ServerAddress, args *hraft.InstallSnapshotRequest, resp *hraft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.checkTerm(args.Term); err != nil {
		return err
	}
	defer t.awaitAddressChange(id)
	return t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
}
