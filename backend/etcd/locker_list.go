package etcd

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/belfry-io/belfry/core"
)

const sessionPage = 1000 // number of sessions read per request

// Sessions implements [core.Locker]. The result is a consistent snapshot of all sessions.
func (s *Store) Sessions(ctx context.Context) ([]core.Session, error) {
	s.startSessionWatch(ctx)
	all, err := s.readSessions(sessionRequest(ctx))
	for compacted(err) && ctx.Err() == nil { // the revision was compacted between two pages
		all, err = s.readSessions(sessionRequest(ctx))
	}
	if err != nil {
		return nil, fmt.Errorf("list sessions: %w", err)
	}
	s.leases.watched.setHeard(all)
	return all, nil
}

// readSessions returns all sessions. It takes the ended sessions from the cache if their count
// matches the server's.
func (s *Store) readSessions(ctx context.Context) ([]core.Session, error) {
	if s.leases.watched.hasEndedCache() {
		open, over := sessionRange(s.keys.session("")), sessionRange(s.keys.ended(""))
		over.CountOnly = true
		found, _, err := s.readPages(ctx, open, over)
		if err != nil {
			return nil, err
		}
		if ended, ok := s.leases.watched.cachedEnded(found[1].count); ok {
			all, err := s.sessionsOf(found[0].kvs)
			return append(all, ended...), err
		}
	}
	found, rev, err := s.readPages(ctx, sessionRange(s.keys.session("")), sessionRange(s.keys.ended("")))
	if err != nil {
		return nil, err
	}
	all, err := s.sessionsOf(found[0].kvs)
	if err != nil {
		return nil, err
	}
	ended, err := s.sessionsOf(found[1].kvs)
	if err != nil {
		return nil, err
	}
	s.leases.watched.cacheEnded(ended, rev)
	return append(all, ended...), nil
}

// sessionsOf decodes session keys.
func (s *Store) sessionsOf(kvs []*mvccpb.KeyValue) ([]core.Session, error) {
	all := make([]core.Session, 0, len(kvs))
	for _, kv := range kvs {
		n, err := s.keys.sessionOf(kv)
		if err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	return all, nil
}

// sessionRange returns a request for the first page of keys with the prefix.
func sessionRange(prefix string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefixEnd(prefix)), Limit: sessionPage}
}

// A foundRange is the result of reading a key range.
type foundRange struct {
	kvs   []*mvccpb.KeyValue
	count int64 // total number of keys in the range
}

// readPages reads all pages of the given ranges at a single revision, and returns that revision.
func (s *Store) readPages(ctx context.Context, ranges ...*pb.RangeRequest) (found []foundRange, rev int64, err error) {
	found = make([]foundRange, len(ranges))
	answers, h, err := s.readOps(ctx, rangeOps(ranges))
	if err != nil {
		return nil, 0, err
	}
	rev = h.GetRevision()
	for i, a := range answers {
		page := a.GetResponseRange()
		found[i] = foundRange{page.GetKvs(), page.GetCount()}
		for r := ranges[i]; page.GetMore(); {
			r.Revision, r.Key = rev, []byte(nextKey(string(found[i].kvs[len(found[i].kvs)-1].GetKey())))
			answers, _, err := s.readOps(ctx, rangeOps([]*pb.RangeRequest{r}))
			if err != nil {
				return nil, 0, err
			}
			page = answers[0].GetResponseRange()
			found[i].kvs = append(found[i].kvs, page.GetKvs()...)
		}
	}
	return found, rev, nil
}

func rangeOps(ranges []*pb.RangeRequest) []*pb.RequestOp {
	ops := make([]*pb.RequestOp, len(ranges))
	for i, r := range ranges {
		ops[i] = rangeOp(r)
	}
	return ops
}
