package raft

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core"
)

var _ core.SpaceReporter = (*Store)(nil)

// Space implements [core.SpaceReporter]. It describes the disk of the reachable member that has the
// least free space.
func (s *Store) Space(ctx context.Context) (core.Space, error) {
	st, err := s.Status(ctx)
	if err != nil {
		return core.Space{}, fmt.Errorf("space: %w", err)
	}
	each, _ := s.memberStatuses(ctx, st.Members) // Check reports unreachable members
	return spaceOf(each), nil
}

func spaceOf(members []Status) core.Space {
	var space core.Space
	for i := range members {
		own := &members[i]
		if own.DiskSize == 0 { // unknown
			continue
		}
		space.Low = space.Low || diskTooFull(own) || diskLow(own)
		if space.Limit == 0 || own.DiskFree < space.Limit-space.Used {
			space.Used, space.Limit = own.DiskSize-own.DiskFree, own.DiskSize
		}
	}
	return space
}

// diskTooFull reports whether a member lacks room for a snapshot and for the log that grows while
// the snapshot is written.
func diskTooFull(own *Status) bool { return own.DiskFree < 2*own.LogLimit }

// diskLow reports whether a member's disk is close to full.
func diskLow(own *Status) bool {
	return own.DiskFree < ampleFreeBytes && float64(own.DiskFree) < lowDiskFraction*float64(own.DiskSize)
}
