package belfrytest

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core"
)

// Each idle period ends the sessions of the pods. Decoding their records at every heartbeat would cost
// more than everything else, so the store keeps them decoded.

// maxEndedSessions is about as many as a real store keeps.
const maxEndedSessions = 200

// retireSessions moves the ended sessions from their records to s.ended.
func (s *watchedStore) retireSessions(ctx context.Context) error {
	sessions, err := s.Store.Sessions(ctx)
	if err != nil {
		return err
	}
	for _, session := range sessions {
		if !session.Ended {
			continue
		}
		recs, err := s.Get(ctx, core.GetQuery{Keys: []string{core.SessionPrefix + session.ID}})
		if err != nil {
			return err
		}
		if _, err := s.Store.Apply(ctx, []core.Op{{Old: recs[0], Delete: true}}); err != nil {
			return err
		}
		s.mu.Lock()
		s.ended = append(s.ended[max(0, len(s.ended)+1-maxEndedSessions):], session)
		s.mu.Unlock()
	}
	return nil
}

// Sessions implements [core.Locker].
func (s *watchedStore) Sessions(ctx context.Context) ([]core.Session, error) {
	stored, err := s.Store.Sessions(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.ended, stored), err
}

// Sessions implements [core.Locker]. A pod needs only the name of an ended session.
func (s *podStore) Sessions(ctx context.Context) ([]core.Session, error) {
	sessions, err := s.watchedStore.Sessions(ctx)
	for i := range sessions {
		if sessions[i].Ended {
			sessions[i].Info = []byte("{}")
		}
	}
	return sessions, err
}
