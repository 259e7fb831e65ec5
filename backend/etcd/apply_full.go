package etcd

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/core"
)

// A full etcd rejects every transaction that contains a put, but accepts a transaction that only
// deletes. After such a rejection, Apply therefore sends the batch's deletions without the rollback
// detection key and without change notifications.

// errFull is the result of a write that a full database has definitely rejected.
var errFull = fmt.Errorf("%w: %s", core.ErrFull, remedyFull)

// wasRejected reports whether a transaction that failed with "database space exceeded" changed
// nothing. etcd can return that error for a transaction that it has applied. Such a transaction has
// rewritten the client's mark, at a later revision than any that g had seen.
func (s *Store) wasRejected(ctx context.Context, g *guard) bool {
	answers, _, err := s.readOps(ctx, []*pb.RequestOp{keysOnlyOp(s.markName())})
	return err == nil && kvOf(answers[0]).GetModRevision() <= g.maxRevision
}

// keepDeletions fails the remaining operations that need space. It returns errFull if no operation
// remains.
func (b *batch) keepDeletions() error {
	b.onlyDeletes = true
	deletions := b.Left[:0]
	for _, at := range b.Left {
		op := &b.Ops[at]
		addsIncident := slices.ContainsFunc(op.History, func(e core.Entry) bool { return e.Incident })
		if !op.Delete || addsIncident {
			b.Refuse(at, errFull)
			continue
		}
		deletions = append(deletions, at)
	}
	b.Left = deletions
	if len(deletions) == 0 {
		return errFull
	}
	return nil
}
