package core

import (
	"context"
	"time"
)

const (
	fullPercent  = 95              // part of its limit from which a store counts as full for a bulk deletion
	spaceTimeout = time.Second     // a store may wait for an unreachable server
	roomLifetime = 5 * time.Second // how long a store whose space is not low needs no further check
)

// lacksRoomForTombstones reports whether a bulk deletion must treat the store as full before the
// store rejects a write. A tombstone is larger than a small task, so the deletion would otherwise
// take space instead of freeing it. A migration needs the tombstones regardless.
func (s *Scheduler) lacksRoomForTombstones(ctx context.Context) bool {
	if s.clock.Now().Mono < time.Duration(s.roomUntil.Load()) {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	space, err := s.requests.Space(limited)
	if err != nil || !space.Low {
		s.roomUntil.Store(int64(s.clock.Now().Mono + roomLifetime))
		return false
	}
	move, err := s.client.CurrentMove(ctx)
	return err == nil && move.HasAllJobs() && space.Used >= space.Limit/100*fullPercent
}
