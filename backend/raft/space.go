package raft

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

var _ core.SpaceReporter = (*Store)(nil)

// Space implements [core.SpaceReporter]. It describes the memory quota or the disk of a reachable
// member, whichever is closest to full.
func (s *Store) Space(ctx context.Context) (core.Space, error) {
	st, err := s.Status(ctx)
	if err != nil {
		return core.Space{}, fmt.Errorf("space: %w", err)
	}
	each, _ := s.memberStatuses(ctx, st.Members) // Check reports unreachable members
	memory := memorySpace(st.MemoryUsed, st.MemoryQuota)
	memory.Cost = storetype.SpaceCost{Record: 150, Entry: 80, KeyCopies: 1, SlackPercent: 13}
	disk := spaceOf(each)
	disk.Cost = storetype.SpaceCost{Record: 600, Entry: 320, KeyCopies: 4, SlackPercent: 300} // the log and the snapshots hold copies
	return tighter(disk, memory), nil
}

// tighter returns the space that is low, or else the one with fewer free bytes.
func tighter(a, b core.Space) core.Space {
	switch {
	case b.Limit == 0, a.Low && !b.Low:
		return a
	case a.Limit == 0, b.Low && !a.Low, b.Limit-b.Used < a.Limit-a.Used:
		return b
	}
	return a
}

// memorySpace compares the size of the data with a quota, which is 0 if it is unknown.
func memorySpace(used, quota int64) core.Space {
	return core.Space{Used: used, Limit: quota, Low: quota > 0 && used >= quota/100*lowQuotaPercent}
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
func diskTooFull(own *Status) bool { return own.DiskFree < diskNeeded(own) }

func diskNeeded(own *Status) int64 {
	const boltGrowth = 16 << 20 // bbolt enlarges its file in steps of up to this size
	return max(2*own.LogLimit, boltGrowth)
}

// diskLow reports whether a member's disk is close to full.
func diskLow(own *Status) bool {
	return own.DiskFree < ampleFreeBytes && float64(own.DiskFree) < lowDiskFraction*float64(own.DiskSize)
}
