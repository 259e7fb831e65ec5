package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
)

const (
	endedRetention  = 24 * time.Hour // minimum time for which an ended session stays listed
	endedLeaseReuse = time.Hour      // how long one lease is reused for newly ended sessions
)

// EndSession implements [core.Locker].
func (s *Store) EndSession(ctx context.Context, id string, heartbeat uint64) error {
	err := core.ValidSession(core.Session{ID: id, TTL: 1})
	if err == nil {
		err = s.endSession(sessionRequest(ctx), id, heartbeat)
	}
	if err != nil {
		return fmt.Errorf("end session %s: %w", id, err)
	}
	_ = s.leases.forget(id) // keep-alive errors do not matter for an ended session
	return nil
}

// endSession implements EndSession. It reads the session first, to avoid creating a lease if the
// session has already ended or has a newer heartbeat.
func (s *Store) endSession(ctx context.Context, id string, heartbeat uint64) error {
	now, err := s.readSession(ctx, id)
	for range sessionAttempts {
		switch {
		case err != nil:
			return err
		case now.ended != nil:
			return nil
		case now.open != nil && now.open.GetModRevision() != revision(heartbeat):
			return core.ErrConflict
		}
		var done bool
		if done, now, err = s.tryEndSession(ctx, id, heartbeat, now); done {
			return err
		}
	}
	return fmt.Errorf("gave up after %d conflicts with concurrent updates: %w", sessionAttempts, core.ErrUncertain)
}

// A sessionState holds the open and ended keys of a session at one revision. Both are nil if the
// session has disappeared.
type sessionState struct{ open, ended *mvccpb.KeyValue }

// getSession returns the operations that read the keys of one session.
func (s *Store) getSession(id string) []*pb.RequestOp {
	return []*pb.RequestOp{getOp(s.keys.session(id)), keysOnlyOp(s.keys.ended(id))}
}

// stateOf builds a sessionState from the responses to the operations of getSession.
func stateOf(answers []*pb.ResponseOp) sessionState {
	return sessionState{open: kvOf(answers[0]), ended: kvOf(answers[1])}
}

// readSession reads the current state of a session.
func (s *Store) readSession(ctx context.Context, id string) (sessionState, error) {
	answers, _, err := s.readOps(ctx, s.getSession(id))
	if err != nil {
		return sessionState{}, err
	}
	return stateOf(answers), nil
}

// tryEndSession marks a session as ended if its state still equals was. If the state has changed,
// it returns done == false and the current state.
func (s *Store) tryEndSession(ctx context.Context, id string, heartbeat uint64, was sessionState) (done bool, now sessionState, err error) {
	n := core.Session{ID: id}
	if was.open != nil {
		if n, err = s.keys.sessionOf(was.open); err != nil {
			return true, now, err
		}
	}
	value, err := endedValue(n, heartbeat)
	if err != nil {
		return true, now, err
	}
	lease, err := s.endedLease(ctx)
	if err != nil {
		return true, now, err
	}
	open, ended := s.keys.session(id), s.keys.ended(id)
	res, err := s.sessionTxn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{atVersion(open, was.open.GetModRevision()), atVersion(ended, 0)}, // revision 0 means that the key does not exist
		Success: []*pb.RequestOp{deleteOp(open), onLease(putOp(ended, value), lease)},
		Failure: s.getSession(id),
	})
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound): // the lease was revoked, so the transaction was not applied
		s.leases.dropEndedLease(lease)
		return false, was, nil
	case err != nil:
		return true, now, err
	}
	if res.GetSucceeded() {
		return true, now, nil
	}
	return false, stateOf(res.GetResponses()), nil
}

// endedLease returns the lease for the key of a session that is ending. The store reuses one lease
// for an hour. When many pods die at once, every survivor tries to end each of their sessions, and
// a lease per attempt would create thousands of day-long leases.
func (s *Store) endedLease(ctx context.Context) (clientv3.LeaseID, error) {
	if id, ok := s.leases.endedLease(); ok {
		return id, nil
	}
	since := time.Now()
	res, err := s.grant(ctx, int64((endedRetention+endedLeaseReuse)/second))
	if err != nil {
		return 0, err
	}
	s.leases.setEndedLease(res.ID, since)
	return res.ID, nil
}
