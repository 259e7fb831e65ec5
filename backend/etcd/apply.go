package etcd

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

var (
	_ core.Store   = (*Store)(nil)
	_ core.Adopter = (*Store)(nil)
)

// A batch holds the state of an Apply call in progress.
type batch struct {
	remote.Batch

	answered       bool // at least one transaction has received a response
	mayHaveWritten bool // a request that may have changed data has been sent
	noSharing      bool // a shared transaction had a conflict, so each operation gets its own
	onlyDeletes    bool // the database is full, so transactions must contain no put
}

// errNotSent is the result of operations that were skipped because an earlier part of the batch got
// no response.
var errNotSent = errors.New("the operation was not sent because an earlier part of the batch got no response")

// Apply implements [core.Store]. It sends the batch as one transaction, or as several if the batch
// exceeds the server's request size limit. The Now field of the result is always zero, because etcd
// does not expose a clock.
func (s *Store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if err := table.CheckBatch(ops); err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	b := &batch{Batch: remote.NewBatch(ops)}
	known, _ := s.tracker.guard()
	if err := s.apply(ctx, b); err != nil {
		if errors.Is(err, core.ErrEpoch) {
			s.reportRollback(ctx, known.id, err)
		}
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	return b.Applied, nil
}

// apply sends the operations of b, one part at a time. If it returns an error, no operation was
// applied.
func (s *Store) apply(ctx context.Context, b *batch) error {
	for !b.answered || len(b.Left) > 0 {
		err := s.applyPart(ctx, b)
		if err != nil && !b.mayHaveWritten {
			return err
		}
		if err != nil {
			b.giveUp(ctx, err)
		}
	}
	return nil
}

// applyPart sends one transaction and records the results. If it returns an error, none of the
// remaining operations was applied, and none will be applied later.
func (s *Store) applyPart(ctx context.Context, b *batch) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	g, err := s.currentGuard(ctx)
	if errors.Is(err, errNoEpoch) && len(b.Ops) == 0 {
		b.answered = true
		return nil
	}
	if err != nil {
		return err
	}
	b.Applied.Server, b.Applied.Epoch = g.server(), g.id
	b.RefuseMoved(g.server())
	p := s.plan(b)
	if len(p.positions) == 0 && b.answered {
		return nil
	}
	resp, err := s.commit(ctx, g, p)
	switch {
	case err == nil && resp.GetSucceeded():
		b.mayHaveWritten = true
		b.recordResults(p, resp)
		s.trim(ctx, g, b, p)
		return nil
	case err == nil:
		return s.guardFailure(g, resp)
	case errors.Is(err, rpctypes.ErrNoSpace) && !p.onlyDeletes && s.wasRejected(ctx, g):
		return b.keepDeletions()
	case errors.Is(err, core.ErrUncertain):
		b.mayHaveWritten = true
		b.markUncertain(p.positions, err)
		b.drop(len(p.positions))
		return errNotSent
	case len(p.positions) == 1 && (tooMany(err) || tooLarge(err)):
		b.Refuse(p.positions[0], singleOpError(err))
		b.drop(1)
		return nil
	case len(p.positions) > 1 && s.limits.shrink(err, p.limit):
		return nil
	}
	return err
}

// commit sends the transaction for p at most once. If p has no operations, the transaction is
// read-only and only checks the epoch.
func (s *Store) commit(ctx context.Context, g *guard, p *part) (resp *pb.TxnResponse, err error) {
	req := &pb.TxnRequest{
		Compare: s.compares(g), Success: fold(p.items), Failure: []*pb.RequestOp{getOp(s.keys.epoch()), getOp(s.markName())},
	}
	if len(p.items) == 0 {
		return s.readTxn(ctx, req, g)
	}
	if !p.onlyDeletes {
		req.Success = append(req.Success, putOp(s.markName(), nil))
	}
	resp, err = s.writeTxn(ctx, req)
	if err != nil {
		return nil, err
	}
	s.tracker.observe(resp.GetHeader(), g)
	if resp.GetSucceeded() && !p.onlyDeletes {
		s.tracker.recordWrite(g, resp.GetHeader().GetRevision())
	}
	return resp, nil
}

// recordResults records the results of a transaction. Operations whose shared transaction had a
// conflict are queued again.
func (b *batch) recordResults(p *part, resp *pb.TxnResponse) {
	b.answered = true
	answers := resp.GetResponses()
	if len(answers) > 0 && !p.onlyDeletes {
		answers = answers[:len(answers)-1] // drop the response to writing the client's mark
	}
	positions := p.positions
	var again []int
	for i, a := range unfold(answers, len(p.items)) {
		t := a.GetResponseTxn()
		some := positions[:p.counts[i]]
		positions = positions[len(some):]
		switch {
		case t.GetSucceeded():
			b.recordSuccess(some, resp.GetHeader().GetRevision())
		case len(some) == 1:
			b.recordConflict(some[0], t.GetResponses())
		default:
			again = append(again, some...)
		}
	}
	b.drop(len(p.positions))
	if len(again) > 0 {
		b.noSharing, b.Left = true, append(again, b.Left...)
	}
}

// recordSuccess records that the given operations were applied at revision.
func (b *batch) recordSuccess(positions []int, revision int64) {
	for _, at := range positions {
		if !b.Ops[at].Delete {
			b.Applied.Results[at].Version = uint64(revision)
		}
	}
}

// recordConflict records a conflict and the current record that caused it, including the Spec if
// the transaction read it.
func (b *batch) recordConflict(at int, found []*pb.ResponseOp) {
	b.Refuse(at, core.ErrConflict)
	cur := core.Record{Key: b.Ops[at].Old.Key}
	for i, f := range found {
		kvs := f.GetResponseRange().GetKvs()
		if len(kvs) == 0 {
			continue
		}
		if i > 0 {
			cur.Spec = kvs[0].GetValue()
			continue
		}
		var err error
		if cur, err = decodeRecord(cur.Key, kvs[0].GetModRevision(), kvs[0].GetValue()); err != nil {
			b.Refuse(at, err)
			return
		}
	}
	b.Applied.Results[at].Current = cur
}

// giveUp fails the remaining operations with err. If ctx is done, they are reported as uncertain,
// like any other write that a cancellation interrupts.
func (b *batch) giveUp(ctx context.Context, err error) {
	if ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", core.ErrUncertain, err)
	}
	b.RefuseLeft(err)
	b.answered = true
}

// markUncertain fails the given operations because their response was lost. The cause must wrap
// [core.ErrUncertain].
func (b *batch) markUncertain(positions []int, cause error) {
	for _, at := range positions {
		b.Refuse(at, cause)
	}
}

// drop removes the first n operations from b.Left after their part has been sent.
func (b *batch) drop(n int) { b.Left = b.Left[n:] }
