package redis

import (
	"slices"

	"github.com/belfry-io/belfry/core"
)

// A section holds the operations of a script call that share their Redis commands.
type section struct {
	sectionKey

	ops []int // batch positions
}

// A sectionKey identifies the state hash and the due indexes that an operation changes.
type sectionKey struct {
	shard, stripe int
	queue         string
	oldQueue      string // set only with leavesIndex
	leavesIndex   bool

	grouped, wasGrouped bool // the new entry, and the entry that is left, are group entries
	staysInQueue        bool // the entry may remain in its sorted set, so it must not share a removal
}

func (l layout) sectionKeyOf(op *core.Op) sectionKey {
	key := sectionKey{shard: shardOf(op.Old.Key), stripe: op.Old.Stripe, queue: op.New.Queue}
	key.grouped = !op.Delete && l.isGroupEntry(&op.New, key.stripe)
	if op.Old.Version == 0 || op.Old.Due.IsZero() {
		return key
	}
	wasGrouped := l.isGroupEntry(&op.Old, key.stripe)
	leavesQueue := op.Delete || op.New.Due.IsZero() || op.New.Queue != op.Old.Queue
	if leavesQueue || (key.grouped || wasGrouped) && !sameEntry(op) {
		key.wasGrouped = wasGrouped
		key.staysInQueue = !leavesQueue
		key.leavesIndex = true
		key.oldQueue = op.Old.Queue
	}
	return key
}

// sectionsOf groups the operations at the given batch positions.
func (l layout) sectionsOf(ops []core.Op, positions []int) []section {
	var byShard [shards][]section
	for _, at := range positions {
		key := l.sectionKeyOf(&ops[at])
		list := byShard[key.shard]
		i := slices.IndexFunc(list, func(s section) bool { return s.sectionKey == key })
		if i < 0 {
			i = len(list)
			list = append(list, section{sectionKey: key})
			byShard[key.shard] = list
		}
		list[i].ops = append(list[i].ops, at)
	}
	return slices.Concat(byShard[:]...)
}
