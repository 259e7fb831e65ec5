package table

import "encoding/binary"

// values is a slab allocator for byte strings, most of which are short. A million jobs have two
// million values. As separate Go objects, each value would need a pointer and a length, be rounded
// up to one of Go's size classes, and be visited by every garbage collection.
//
// A short value is stored in a slot with a length prefix. All slots in a block have the same size
// class, and an empty block releases its memory. A long value is a separate object that is never
// modified, so callers may retain it.
//
// The zero value is ready to use.
type values struct {
	blocks   []block
	classes  [classes]class
	long     [][]byte
	longFree []ref // free indexes in long
	bytes    int64 // total size of the occupied slots and the long values
}

// A ref locates a value. If its highest bit is set, the other bits are the index of a long value.
// Otherwise they hold a block number and a slot number. The empty value has ref 0. Refs can address
// 32 GiB of short values.
type ref uint32

const (
	isLong   ref = 1 << 31
	slotBits     = 12 // low bits of a ref; the higher bits are the block number
	maxSlots     = 1 << slotBits
	maxBlock     = 64 << 10 // bytes
	fewSlots     = 8        // slots in a class's first block; doubles with each new block

	maxShort  = 4096 // largest slot size in bytes
	fineSlot  = 512  // slot sizes grow by fineStep up to this size, then by wideStep
	fineStep  = 8
	wideStep  = 128
	fineCount = fineSlot / fineStep
	classes   = fineCount + (maxShort-fineSlot)/wideStep
)

// A block is an array of slots.
type block struct {
	data  []byte // nil once an empty block is released
	size  uint16 // slot size in bytes
	slots uint16
	used  uint16
	fresh uint16 // first slot that has never been used
	free  uint16 // head of the free list, plus 1; each free slot links to the next
	class uint8
}

// fits reports whether a value resized to size bytes can stay in its slot, which requires it to
// fill at least half of the slot. A job's state grows with each claim and shrinks with each
// completion. Without this tolerance, jobs that fire together would empty their blocks and fill new
// blocks on every run.
func (b *block) fits(size int) bool {
	return size <= int(b.size) && int(b.size) <= max(2*size, fineStep)
}

// A class tracks the blocks of one slot size.
type class struct {
	withSpace []uint32 // blocks that have a free slot; the last is used first
	slots     int      // number of slots in the newest block
}

// classOf returns the class whose slots hold size bytes.
func classOf(size int) int {
	if size <= fineSlot {
		return (size - 1) / fineStep
	}
	return fineCount + (size-fineSlot-1)/wideStep
}

// slotSize returns how many bytes the slots of a class hold.
func slotSize(class int) int {
	if class < fineCount {
		return (class + 1) * fineStep
	}
	return fineSlot + (class-fineCount+1)*wideStep
}

// get returns a value that is valid until the next change. See also [values.stable].
func (v *values) get(at ref) []byte {
	switch {
	case at == 0:
		return nil
	case at >= isLong:
		return v.long[at&^isLong]
	}
	b, _ := cut(v.slot(at))
	return b
}

// stable returns a value that later changes do not affect. It copies short values.
func (v *values) stable(at ref) []byte {
	b := v.get(at)
	if at >= isLong || b == nil {
		return b
	}
	return append(make([]byte, 0, len(b)), b...)
}

// replace frees the value at old and allocates n bytes, which the caller must fill.
func (v *values) replace(old ref, n int) (ref, []byte) {
	size := n + prefixLen(n)
	if old != 0 && old < isLong && 0 < n && v.blocks[old>>slotBits].fits(size) {
		return old, prefix(v.slot(old), n)[:n]
	}
	v.free(old)
	switch {
	case n == 0:
		return 0, nil
	case size > maxShort:
		return v.allocLong(n)
	}
	at := v.alloc(classOf(size))
	return at, prefix(v.slot(at), n)[:n]
}

// slot returns the bytes of a slot.
func (v *values) slot(at ref) []byte {
	b := &v.blocks[at>>slotBits]
	from := int(at%maxSlots) * int(b.size)
	return b.data[from : from+int(b.size)]
}

// allocLong allocates a long value of n bytes.
func (v *values) allocLong(n int) (ref, []byte) {
	b := make([]byte, n)
	v.bytes += int64(n)
	if last := len(v.longFree) - 1; last >= 0 {
		at := v.longFree[last]
		v.longFree = v.longFree[:last]
		v.long[at&^isLong] = b
		return at, b
	}
	v.long = append(v.long, b)
	return isLong | ref(len(v.long)-1), b
}

// alloc allocates a slot of class c.
func (v *values) alloc(c int) ref {
	k := &v.classes[c]
	if len(k.withSpace) == 0 {
		v.grow(c)
	}
	number := k.withSpace[len(k.withSpace)-1]
	b := &v.blocks[number]
	if b.data == nil {
		b.data = make([]byte, int(b.slots)*int(b.size))
	}
	v.bytes += int64(b.size)
	slot := b.fresh
	if b.free == 0 {
		b.fresh++
	} else {
		slot = b.free - 1
		b.free = binary.LittleEndian.Uint16(b.data[int(slot)*int(b.size):])
	}
	if b.used++; b.used == b.slots {
		k.withSpace = k.withSpace[:len(k.withSpace)-1]
	}
	return ref(number)<<slotBits | ref(slot)
}

// grow adds a block to class c. Block 0 is reserved, so that no slot has ref 0.
func (v *values) grow(c int) {
	if len(v.blocks) == 0 {
		v.blocks = append(v.blocks, block{})
	}
	k, size := &v.classes[c], slotSize(c)
	k.slots = min(max(2*k.slots, fewSlots), maxBlock/size, maxSlots)
	k.withSpace = append(k.withSpace, uint32(len(v.blocks)))
	v.blocks = append(v.blocks, block{
		size:  uint16(size),
		slots: uint16(k.slots),
		class: uint8(c),
	})
}

// free frees a value. A block that becomes empty releases its memory, unless it is the next block
// to allocate from. That exception prevents a block allocation each time a single value is added
// and removed.
func (v *values) free(at ref) {
	switch {
	case at == 0:
		return
	case at >= isLong:
		v.bytes -= int64(len(v.long[at&^isLong]))
		v.long[at&^isLong] = nil
		v.longFree = append(v.longFree, at)
		return
	}
	number := uint32(at >> slotBits)
	b := &v.blocks[number]
	binary.LittleEndian.PutUint16(v.slot(at), b.free)
	b.free = uint16(at%maxSlots) + 1
	b.used--
	v.bytes -= int64(b.size)
	k := &v.classes[b.class]
	if b.used == b.slots-1 {
		v.releaseIfEmpty(k.next())
		k.withSpace = append(k.withSpace, number)
	}
	if number != k.next() {
		v.releaseIfEmpty(number)
	}
}

// next returns the block to allocate from next. If no block has space, it returns the reserved
// block 0.
func (k *class) next() uint32 {
	if len(k.withSpace) == 0 {
		return 0
	}
	return k.withSpace[len(k.withSpace)-1]
}

// releaseIfEmpty releases a block's memory if the block holds no values.
func (v *values) releaseIfEmpty(number uint32) {
	if b := &v.blocks[number]; b.used == 0 {
		b.data, b.fresh, b.free = nil, 0, 0
	}
}

// prefix writes the length n, which is at most 2^14-1, at the start of b and returns the rest of b.
func prefix(b []byte, n int) []byte {
	if n < 0x80 {
		b[0] = byte(n)
		return b[1:]
	}
	b[0], b[1] = byte(n&0x7f|0x80), byte(n>>7)
	return b[2:]
}

// prefixLen returns the size in bytes of the length prefix for n.
func prefixLen(n int) int {
	if n < 0x80 {
		return 1
	}
	return 2
}

// cut splits b into its leading length-prefixed value and the remaining bytes.
func cut(b []byte) (front, rest []byte) {
	n := int(b[0])
	if n < 0x80 {
		b = b[1:]
	} else {
		n, b = n&0x7f|int(b[1])<<7, b[2:]
	}
	return b[:n:n], b[n:]
}
