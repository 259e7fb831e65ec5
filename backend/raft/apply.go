package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
)

// maxEntryBytes is the size above which a batch is split into several log entries. A larger entry
// would delay heartbeats and block the disk of every member. An entry with a single operation may
// exceed this size.
const maxEntryBytes = 1 << 20

// Apply implements [core.Store].
func (s *Store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	defer done()
	if err := table.CheckBatch(ops); err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	a, err := s.apply(ctx, ops)
	if err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	return a, nil
}

// apply sends the valid operations to the cluster. Operations that fail checkOp get their error
// locally and are not sent.
func (s *Store) apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	server := s.clusterID()
	if !slices.ContainsFunc(ops, func(op core.Op) bool { return checkOp(&op, server) != nil }) {
		return s.send(ctx, ops) // common case: all operations are valid, so no copy is needed
	}
	results := make([]core.Result, len(ops))
	var valid []core.Op
	var indexes []int
	for i := range ops {
		if results[i].Err = checkOp(&ops[i], server); results[i].Err == nil {
			valid, indexes = append(valid, ops[i]), append(indexes, i)
		}
	}
	a, err := s.send(ctx, valid)
	if err != nil {
		return core.Applied{}, err
	}
	for i, index := range indexes {
		results[index] = a.Results[i]
	}
	a.Results = results
	return a, nil
}

// checkOp returns an error if op is invalid, or if it is addressed to a cluster other than server.
func checkOp(op *core.Op, server string) error {
	if err := table.CheckOp(op); err != nil {
		return err
	}
	if op.Server != "" && server != "" && op.Server != server {
		return core.ErrMoved
	}
	return nil
}

// send replicates ops, splitting them into as many log entries as necessary.
func (s *Store) send(ctx context.Context, ops []core.Op) (core.Applied, error) {
	var all core.Applied
	for first := true; first || len(ops) > 0; first = false {
		n := opsPerEntry(ops)
		a, err := s.write(ctx, ops[:n])
		if n == 0 && errors.Is(err, core.ErrUncertain) { // an empty batch only reads the clock, so the next leader can answer it
			a, err = s.write(ctx, nil)
		}
		switch {
		case err == nil:
			all.Now, all.Epoch, all.Server = table.Time(a.Now), a.Position.Epoch, a.Server
			all.Overfull = a.Overfull
		case first && (n == 0 || !errors.Is(err, core.ErrUncertain)):
			return core.Applied{}, err
		default:
			a = &codec.ApplyResult{Results: failAll(n, err)}
		}
		if first {
			all.Results = a.Results
		} else {
			all.Results = append(all.Results, a.Results...)
		}
		ops = ops[n:]
	}
	return all, nil
}

// opsPerEntry returns how many of the leading operations fit into one log entry.
func opsPerEntry(ops []core.Op) int {
	size := 0
	for i := range ops {
		if size += codec.OpSize(&ops[i]); size > maxEntryBytes && i > 0 {
			return i
		}
	}
	return len(ops)
}

// failAll returns n results that all have the error err.
func failAll(n int, err error) []core.Result {
	results := make([]core.Result, n)
	for i := range results {
		results[i].Err = err
	}
	return results
}

// write sends ops to the leader as one log entry, and records the epoch and index from the result.
func (s *Store) write(ctx context.Context, ops []core.Op) (*codec.ApplyResult, error) {
	s.mu.Lock()
	known := s.known
	s.mu.Unlock()
	a, err := s.impl.write(ctx, codec.KindBatch, codec.CompressBatch(known, ops))
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return a, s.recordResult(known, a)
}

// recordResult updates the client's position from a result. The caller must hold s.mu.
//
// A client that was refused because of a rollback stays blocked until a new epoch is adopted.
// Otherwise the rollback would go unnoticed once the log had grown past the lost entries.
func (s *Store) recordResult(known codec.Position, a *codec.ApplyResult) error {
	switch {
	case a.Err == nil:
		if s.known.Epoch != a.Position.Epoch && s.known == known || s.known.Epoch == a.Position.Epoch && s.known.Index < a.Position.Index {
			s.known = a.Position
		}
		if s.known.Epoch == a.Position.Epoch {
			s.seen, s.cluster = max(s.seen, a.Position.Index), a.Server
		}
	case !errors.Is(a.Err, core.ErrEpoch), s.known.Epoch != known.Epoch: // an unrelated error, or a late response from a previous epoch
	case a.Follow:
		s.known, s.seen, s.cluster = a.Position, 0, a.Server
	default:
		s.known.Index, s.seen, s.cluster = invalidatedIndex, 0, a.Server
	}
	if errors.Is(a.Err, core.ErrEpoch) {
		return fmt.Errorf("the store's current epoch is %s: %w", a.Position.Epoch, a.Err)
	}
	return a.Err
}

// invalidatedIndex is an index that no log ever reaches. A client that sends it is refused until a
// new epoch is adopted.
const invalidatedIndex = 1<<63 - 1

// write implements storeBackend. It proposes an entry of kind k locally or forwards it to the
// leader. It retries until the outcome is definite or uncertain, or until ctx or the [quorumWait]
// ends.
func (n *node) write(ctx context.Context, k codec.Kind, body []byte) (a *codec.ApplyResult, err error) {
	err = n.untilSent(ctx, func(l *leadership) (err error) {
		a, err = n.writeOnce(ctx, l, k, body)
		return err
	})
	return a, err
}

// untilSent repeats attempt with the current leader while it returns ErrNotSent, within the [quorumWait].
func (n *node) untilSent(ctx context.Context, attempt func(*leadership) error) error {
	began := time.Now()
	for {
		l := n.leadership.Load()
		err := attempt(l)
		if !errors.Is(err, transport.ErrNotSent) {
			return err
		}
		if expired := n.quorumWait.check(&n.settings, began, err); expired != nil {
			return expired
		}
		if waitErr := n.awaitLeader(ctx, l); waitErr != nil {
			return fmt.Errorf("%w: %w", waitErr, err)
		}
	}
}

// retryInterval is the delay before a request is retried when the leader has not changed.
const retryInterval = 50 * time.Millisecond

// awaitLeader waits until the leadership changes from l, or for retryInterval at most.
func (n *node) awaitLeader(ctx context.Context, l *leadership) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-n.ctx.Done():
		return core.ErrClosed
	case <-l.changed:
	case <-time.After(retryInterval):
	}
	return nil
}

// writeOnce makes one attempt to write through the leader l. If the error is ErrNotSent, the write
// certainly had no effect.
func (n *node) writeOnce(ctx context.Context, l *leadership, k codec.Kind, body []byte) (*codec.ApplyResult, error) {
	switch {
	case l.self && l.ready:
		return n.proposeWithinQuota(ctx, k, body)
	case l.self:
		return nil, fmt.Errorf("%w: this member was elected leader but is not ready yet", transport.ErrNotSent)
	case l.addr == "":
		return nil, fmt.Errorf("%w: no leader is known; check that a majority of the voters is running and reachable", transport.ErrNotSent)
	}
	ctx, cancel := l.untilChanged(ctx) // a deposed leader may never respond
	defer cancel()
	return forward(ctx, n.client, l.addr, writePath(k), body)
}

// writePath returns the path at which the leader accepts a KindBatch or KindAdopt entry.
func writePath(k codec.Kind) string {
	if k == codec.KindAdopt {
		return pathAdopt
	}
	return pathApply
}

// forward sends a write to the leader at addr.
func forward(ctx context.Context, c *transport.Client, addr, path string, body []byte) (*codec.ApplyResult, error) {
	data, err := c.Post(ctx, addr, path, body)
	if err != nil {
		return nil, fmt.Errorf("leader at %s: %w", addr, classifyWriteError(err))
	}
	a, err := codec.DecodeApplyResult(data)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the response from the leader at %s: %w: %w", addr, core.ErrUncertain, err)
	}
	return &a, nil
}

// classifyWriteError wraps err in ErrNotSent if the write can safely be retried, or in
// [core.ErrUncertain] if the write may have been applied. It returns definite rejections unchanged.
func classifyWriteError(err error) error {
	var respErr *transport.ResponseError
	switch {
	case err == nil, errors.Is(err, transport.ErrNotSent):
		return err
	case breakResend && !errors.As(err, &respErr):
		return fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	case !errors.As(err, &respErr), respErr.Code == codeUncertain:
		return fmt.Errorf("%w: %w", core.ErrUncertain, err)
	case respErr.Code == codeNotLeader, respErr.Code == codeNoCluster, respErr.Code == codeClosed:
		return fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	}
	return err
}

// propose appends an entry to the log and waits until this member has applied it. It succeeds only
// on the leader.
func (n *node) propose(ctx context.Context, k codec.Kind, body []byte) (*codec.ApplyResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	}
	var response any
	err := n.callRaft(ctx, func() (err error) {
		response, err = n.commit(k, body)
		return err
	})
	if err != nil {
		return nil, classifyApplyError(err)
	}
	a, err := fsmResult(response)
	if err != nil {
		return nil, err
	}
	n.noteRollback(a)
	a.Now = responseClock(a.Now, n.storeClock())
	return a, nil
}

// commit passes an entry to Raft as part of the next group, and returns the FSM's response.
func (n *node) commit(k codec.Kind, body []byte) (any, error) {
	if !n.proposals.Enter() {
		return nil, errTransferring
	}
	defer n.proposals.Leave()
	entry := codec.AppendEntry(nil, k, n.storeClock(), body)
	var future hraft.ApplyFuture
	done := n.groups.join(func() {
		if n.raft.State() != hraft.Shutdown { // otherwise Raft might never respond
			future = n.raft.Apply(entry, enqueueTimeout) // blocks while Raft's queue is full
		}
	})
	defer done()
	if future == nil {
		return nil, errShuttingDown
	}
	if err := future.Error(); err != nil {
		return nil, err
	}
	return future.Response(), nil
}

// fsmResult converts the FSM's response to a log entry into a result or an error.
func fsmResult(response any) (*codec.ApplyResult, error) {
	a, ok := response.(*codec.ApplyResult)
	switch {
	case !ok:
		return nil, fmt.Errorf("%w: the state machine returned no result", core.ErrUncertain)
	case a.Err != nil && !errors.Is(a.Err, core.ErrEpoch) && !errors.Is(a.Err, core.ErrInvalid):
		return nil, fmt.Errorf("%w: %w", core.ErrUncertain, a.Err) // this FSM has halted, but other members may apply the entry
	}
	return a, nil
}

// classifyApplyError wraps an error from raft.Apply in ErrNotSent if the entry can never be
// committed, and in [core.ErrUncertain] otherwise.
func classifyApplyError(err error) error {
	switch {
	case errors.Is(err, transport.ErrNotSent):
		return err
	case breakLost && errors.Is(err, hraft.ErrLeadershipLost):
		return fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	case errors.Is(err, hraft.ErrNotLeader), errors.Is(err, hraft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	}
	return fmt.Errorf("%w: %w", core.ErrUncertain, err)
}
