package redis

import (
	"iter"

	"github.com/belfry-io/belfry/backend/internal/table"
)

// outOfMemory reports whether the node rejected the call because it reached maxmemory.
func (f failure) outOfMemory() bool { return errorCode(f.err) == "OOM" }

// uninitialized reports whether a read-only call found a new partition that has no epoch yet. It
// returns false for an emptied partition, which rejects clients that knew its epoch.
func (c *call) uninitialized() bool {
	return c.purpose == purposeRead && c.err == nil && !c.reply.refused && c.reply.epoch.id == ""
}

// byPurpose splits the operations for one partition into calls and yields each call's purpose. An
// empty list becomes a read-only call, or a small write if the store needs its first epoch. When
// the server is out of memory, small operations get their own call so that they can still be
// applied.
func (b *batch) byPurpose(ops []int) iter.Seq2[purpose, []int] {
	return func(yield func(purpose, []int) bool) {
		switch {
		case len(ops) == 0 && !b.needsInit:
			yield(purposeRead, nil)
			return
		case len(ops) == 0:
			yield(purposeSmallWrite, nil)
			return
		case !b.outOfMemory:
			yield(purposeWrite, ops)
			return
		}
		var small, large []int
		for _, at := range ops {
			if table.Grows(&b.Ops[at], 0) {
				large = append(large, at)
			} else {
				small = append(small, at)
			}
		}
		if len(small) > 0 && !yield(purposeSmallWrite, small) {
			return
		}
		if len(large) > 0 {
			yield(purposeWrite, large)
		}
	}
}
