package redis

import (
	"slices"

	"github.com/belfry-io/belfry/core"
)

// callBytes is the approximate size limit of one script call. It is large enough for a typical
// batch, and small enough that a batch of large Specs does not block the server.
const callBytes = 4 << 20

// A plan holds the keys and arguments of one script call, with the operations grouped into sections.
type plan struct {
	keys []string
	args []any
	ops  []int // batch index of each operation, in the order sent

	extras []any // the rarely used arguments, until they are appended to args
	buf    argBuffer
	line   []any // the complete Redis command
}

// maxPlan is the largest argument buffer, in bytes, that a plan may have and still be reused.
const maxPlan = 1 << 20

// reusedPlan returns a plan from the pool, or a new plan if the pool is empty. Without pooling,
// plans would account for most allocations of a busy client.
func (s *Store) reusedPlan() *plan {
	if p, ok := s.plans.Get().(*plan); ok {
		return p
	}
	return new(plan)
}

// reuse returns p to the pool. Its command must not be in use.
func (s *Store) reuse(p *plan) {
	if cap(p.buf.bytes) > maxPlan {
		return
	}
	clear(p.keys)
	clear(p.args)
	clear(p.extras)
	clear(p.line)
	s.plans.Put(p)
}

// reset clears p and reserves space for the given operations, which form count sections.
func (p *plan) reset(ops []core.Op, positions []int, count int) {
	p.keys = slices.Grow(p.keys[:0], fixedKeys+3*count)[:fixedKeys]
	p.args = slices.Grow(p.args[:0], headerArgs+3*count+4*len(positions)+16)[:headerArgs]
	p.ops = slices.Grow(p.ops[:0], len(positions))
	p.extras = p.extras[:0]
	p.buf.reset(ops, positions)
}

// fixedKeys is the number of keys that every call has: the epoch and the incident set.
const fixedKeys = 2

// headerArgs is the number of script arguments that precede the first section's operations.
const headerArgs = 11

// splitBySize splits the remaining operations into about callBytes to send now, and the rest to
// send later.
func splitBySize(ops []core.Op, left []int) (now, later []int) {
	size := 0
	for i, at := range left {
		op := &ops[at]
		size += len(op.Old.Key) + len(op.New.State) + len(op.New.Spec)
		for k := range op.History {
			size += len(op.History[k].Data)
		}
		if size > callBytes && i > 0 {
			return left[:i], left[i:]
		}
	}
	return left, nil
}

// groupByPartition groups the remaining operations by partition.
func (l layout) groupByPartition(ops []core.Op, left []int) [][]int {
	groups := make([][]int, l.partitions())
	if len(groups) == 1 {
		groups[0] = left
		return groups
	}
	for _, at := range left {
		p := l.partitionOf(shardOf(ops[at].Old.Key))
		groups[p] = append(groups[p], at)
	}
	return groups
}

// planFor fills p with the script call that applies the operations at the given batch positions to
// one partition. The argument on is the target server. The argument first is the epoch ID to assign
// if the partition has no epoch, or "" to assign none.
func (l layout) planFor(p *plan, ops []core.Op, positions []int, partition int, to purpose, known epochState, on server, first string) *plan {
	sections := l.sectionsOf(ops, positions)
	p.reset(ops, positions, len(sections))
	p.keys[0], p.keys[1] = l.epoch(partition), l.incidents(partition)
	for i := range sections {
		p.keys = append(p.keys, l.state(sections[i].shard))
	}
	var greatest uint64
	for i := range sections {
		s := &sections[i]
		p.addSection(l, s)
		for _, at := range s.ops {
			p.ops = append(p.ops, at)
			p.add(l, &ops[at])
			greatest = max(greatest, ops[at].Old.Version)
		}
		p.declare(l, s.shard, ops, s.ops)
	}
	if slices.ContainsFunc(sections, func(s section) bool { return s.grouped || s.wasGrouped }) {
		p.keys = append(p.keys, l.groups())
	}
	p.args[0], p.args[1] = known.id, known.commit
	p.args[2], p.args[3] = first, l.feed()
	p.args[4], p.args[5], p.args[7] = len(sections), greatest, ""
	p.args[8], p.args[9], p.args[10] = on.runID, known.runIDFor(on), ""
	if to == purposeSmallWrite {
		p.args[10] = "1"
	}
	p.args[6] = len(p.args) + 1
	p.args = append(p.args, p.extras...)
	p.buf.finish()
	return p
}

// alwaysWrite makes the script write even if all operations conflict, so that a following WAIT also
// covers the records that the conflicts return.
func (p *plan) alwaysWrite() { p.args[7] = "1" }

// declare adds the keys that a section's operations touch besides the state hash and the due indexes.
// Redis requires every key of a script in KEYS. A plain state change needs none of these keys.
func (p *plan) declare(l layout, shard int, ops []core.Op, group []int) {
	var spec, listing bool
	for _, at := range group {
		op := &ops[at]
		spec = spec || op.Delete || len(op.New.Spec) > 0
		listing = listing || op.Delete || op.Old.Version == 0
		if op.Delete || len(op.History) > 0 {
			p.keys = append(p.keys, l.log(op.Old.Key))
		}
	}
	if spec {
		p.keys = append(p.keys, l.spec(shard))
	}
	if listing {
		p.keys = append(p.keys, l.keys(shard), l.floor(shard))
	}
}

// addSection adds the arguments that precede a section's operations.
func (p *plan) addSection(l layout, s *section) {
	enters, leaves := p.addIndex(l, s, s.queue), 0
	if s.leavesIndex {
		leaves = p.addIndex(l, s, s.oldQueue)
	}
	if s.grouped {
		enters = -enters
	}
	if s.wasGrouped {
		leaves = -leaves
	}
	p.args = append(p.args, len(s.ops), enters, leaves)
}

// addIndex adds a section's due index of the given queue to the keys, and returns its position.
func (p *plan) addIndex(l layout, s *section, queue string) int {
	p.keys = append(p.keys, l.due(l.index(s.shard, s.stripe), queue))
	return len(p.keys)
}

// add appends the arguments of op to the plan.
func (p *plan) add(l layout, op *core.Op) {
	text := &p.buf
	key, expect := &op.Old.Key, text.head(&op.Old)
	value, score := &text.none, &text.none
	if !op.Delete {
		value = text.body(&op.New, op.Old.Stripe)
		if !op.New.Due.IsZero() && (op.Old.Version == 0 || !sameEntry(op)) {
			score = text.due(&op.New)
		}
	}
	p.args = append(p.args, key, expect, value, score)

	n := len(p.ops)
	if !op.Delete && len(op.New.Spec) > 0 {
		p.extras = append(p.extras, n, "spec", 1, string(op.New.Spec)) // copied because the call may outlive Apply
	}
	if op.Announce {
		p.extras = l.addAnnouncement(op, n, p.extras)
	}
	p.extras = addHistory(op, n, p.extras)
}

// sameEntry reports whether op leaves the record's due index entry unchanged.
func sameEntry(op *core.Op) bool {
	return op.Old.Queue == op.New.Queue && !op.Old.Due.IsZero() && op.Old.Due.UnixMicro() == op.New.Due.UnixMicro()
}

func addHistory(op *core.Op, n int, extras []any) []any {
	if len(op.History) == 0 {
		return extras
	}
	incidents := 0
	extras = append(extras, n, "log", 2*len(op.History))
	for i := range op.History {
		e := &op.History[i]
		extras = append(extras, e.Slot, entryValue(e))
		if e.Incident {
			incidents++
		}
	}
	if incidents == 0 {
		return extras
	}
	extras = append(extras, n, "incidents", 2*incidents)
	for i := range op.History {
		if e := &op.History[i]; e.Incident {
			extras = append(extras, micros(e.Time), incidentMember(op.Old.Key, e))
		}
	}
	return extras
}
