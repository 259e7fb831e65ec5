package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
)

var _ core.Locker = (*Store)(nil)

const (
	sessionAttempts = 64 // maximum transactions per call; concurrent callers can conflict, but one succeeds in each round

	// leaseTTLs is the lifetime of a session's lease, as a multiple of the session's TTL.
	//
	// A pod trusts its session for less than one TTL after the last heartbeat. A heartbeat renews
	// the lease once a third of the lease's lifetime has passed. A lifetime of 1.2 TTLs would
	// therefore be enough, and 2 leaves room for failed keep-alives.
	//
	// Correctness does not depend on this value. If a lease expires early, peers treat the session
	// as silent, not dead. If it expires late, it only keeps a key that peers would delete after
	// one TTL.
	leaseTTLs        = 2
	keepAliveDivisor = 3           // a lease is renewed after 1/keepAliveDivisor of its lifetime
	longestLease     = 9e9         // etcd's maximum lease TTL, in seconds
	second           = time.Second // unit of lease TTLs
)

// OpenSession implements [core.Locker]. A session is a key attached to a lease. Each heartbeat
// creates a new revision of that key.
func (s *Store) OpenSession(ctx context.Context, n core.Session) (core.Session, error) {
	opened, err := s.openSession(sessionRequest(ctx), n)
	if err != nil {
		return core.Session{}, fmt.Errorf("open session %s: %w", n.ID, err)
	}
	return opened, nil
}

// openSession implements OpenSession. If opening fails, the unused lease has no keys and is left to
// expire.
func (s *Store) openSession(ctx context.Context, n core.Session) (core.Session, error) {
	value, err := openValue(n)
	if err != nil {
		return core.Session{}, err
	}
	s.startSessionWatch(ctx)
	granted := time.Now()
	grant, err := s.grant(ctx, leaseSeconds(n.TTL))
	if err != nil {
		return core.Session{}, err
	}
	open := s.keys.session(n.ID)
	res, err := s.sessionTxn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{atVersion(open, 0), atVersion(s.keys.ended(n.ID), 0)},
		Success: []*pb.RequestOp{onLease(putOp(open, value), grant.ID)},
	})
	switch {
	case err != nil:
		return core.Session{}, err
	case !res.GetSucceeded():
		return core.Session{}, core.ErrExists
	}
	s.leases.recordKeepAlive(n.ID, granted)
	return withHeartbeat(n, res.GetHeader().GetRevision()), nil
}

// RenewSession implements [core.Locker]. It always writes a new heartbeat, so the session lasts for
// another full TTL.
//
// RenewSession renews the session even if the stored heartbeat differs from n.Beat. This is safe
// because only the session's owner writes heartbeats. A difference means that the owner renewed the
// session earlier but did not receive the response.
func (s *Store) RenewSession(ctx context.Context, n core.Session) (core.Session, error) {
	renewed, err := s.renewSession(sessionRequest(ctx), n)
	if errors.Is(err, core.ErrSessionLost) {
		if why := s.leases.forget(n.ID); why != nil {
			err = fmt.Errorf("%w: could not renew the etcd lease for this session: %v", err, why) //nolint:errorlint // the keep-alive's error must not be matched as this call's error
		}
	}
	if err != nil {
		return core.Session{}, fmt.Errorf("renew session %s: %w", n.ID, err)
	}
	return renewed, nil
}

// renewSession implements RenewSession.
func (s *Store) renewSession(ctx context.Context, n core.Session) (core.Session, error) {
	value, err := openValue(n)
	if err != nil {
		return core.Session{}, err
	}
	key := s.keys.session(n.ID)
	heartbeat := revision(n.Beat)
	for range sessionAttempts {
		if heartbeat == 0 || n.Ended { // a renewal must not create a session or revive an ended one
			return core.Session{}, core.ErrSessionLost
		}
		res, err := s.sessionTxn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{atVersion(key, heartbeat)},
			Success: []*pb.RequestOp{onCurrentLease(putOp(key, value)), getOp(key)}, // the read returns the lease ID
			Failure: []*pb.RequestOp{keysOnlyOp(key)},
		})
		if err != nil {
			return core.Session{}, err
		}
		found := kvOf(res.GetResponses()[len(res.GetResponses())-1])
		if found == nil {
			return core.Session{}, core.ErrSessionLost
		}
		if res.GetSucceeded() {
			if err := s.keepLease(ctx, n, clientv3.LeaseID(found.GetLease())); err != nil {
				return core.Session{}, fmt.Errorf("%s: %w", key, err)
			}
			return withHeartbeat(n, res.GetHeader().GetRevision()), nil
		}
		heartbeat = found.GetModRevision()
	}
	return core.Session{}, fmt.Errorf("gave up after %d conflicts with concurrent updates: %w", sessionAttempts, core.ErrUncertain)
}

// withHeartbeat returns n updated for a heartbeat that was written at revision.
func withHeartbeat(n core.Session, revision int64) core.Session {
	n.Beat, n.Ended = uint64(revision), false
	n.Now, n.Heard = time.Time{}, time.Time{} // etcd does not expose a clock
	return n
}

// revision converts a heartbeat number to an etcd revision. A number that is too large becomes
// negative, so it matches no key.
func revision(heartbeat uint64) int64 { return int64(heartbeat) }

// sessionTxn sends a write transaction for a session at most once.
func (s *Store) sessionTxn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	asked := s.tracker.snapshot()
	resp, err := s.writeTxn(ctx, req)
	if err != nil {
		return nil, err
	}
	s.tracker.observe(resp.GetHeader(), asked)
	return resp, nil
}

// onLease makes a put attach its key to the given lease.
func onLease(put *pb.RequestOp, id clientv3.LeaseID) *pb.RequestOp {
	put.GetRequestPut().Lease = int64(id)
	return put
}

// onCurrentLease makes a put keep the key's current lease, even if another client created that
// lease.
func onCurrentLease(put *pb.RequestOp) *pb.RequestOp {
	put.GetRequestPut().IgnoreLease = true
	return put
}

// keysOnlyOp reads a key's revisions without its value. In etcd 3.7 and later, such a read also
// omits the lease ID.
func keysOnlyOp(key string) *pb.RequestOp {
	return rangeOp(&pb.RangeRequest{Key: []byte(key), KeysOnly: true})
}

// grant creates a lease. If the response is lost, the lease may exist unused until it expires.
func (s *Store) grant(ctx context.Context, seconds int64) (*clientv3.LeaseGrantResponse, error) {
	var res *clientv3.LeaseGrantResponse
	err := s.change(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		if res, err = c.Grant(ctx, seconds); err != nil {
			return fmt.Errorf("grant a lease: %w", err)
		}
		return nil
	})
	return res, err
}

// leaseSeconds returns the lease TTL, in seconds, for a session with the given TTL. etcd raises
// very short lease TTLs to its minimum.
func leaseSeconds(ttl time.Duration) int64 {
	whole := int64(ttl / second)
	if ttl%second != 0 {
		whole++
	}
	return min(leaseTTLs*whole, longestLease)
}
