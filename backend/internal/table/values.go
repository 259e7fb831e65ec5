package table

import "encoding/binary"

// values keeps byte strings, nearly all of them short, in few large blocks. As objects of their own they would each
// take a pointer and a length, be rounded up to one of Go's few sizes, and be visited by every garbage collection: a
// million jobs have two million.
//
// A short value lies in a slot, behind its length. The slots of a block are of one class, which is of one size; a
// block that has become empty gives its bytes back. A long value is an object of its own that is never written
// again, so whoever got it may keep it.
//
// The zero value is ready for use.
type values struct {
	blocks   []block
	classes  [classes]class
	long     [][]byte
	longFree []ref // those of long to use again
}

// A ref says where a value is: the number of a long one, with the highest bit set, or a block and a slot in it. The
// empty value's is 0. There is room for 32 GiB of short values.
type ref uint32

const (
	isLong   ref = 1 << 31
	slotBits     = 12 // of a ref; the higher ones are the block
	maxSlots     = 1 << slotBits
	maxBlock     = 64 << 10 // bytes
	fewSlots     = 8        // in the first block of a class; each next one has twice as many

	maxShort  = 4096 // bytes of a slot
	fineSlot  = 512  // slots up to this size differ by fineStep, greater ones by wideStep
	fineStep  = 8
	wideStep  = 128
	fineCount = fineSlot / fineStep
	classes   = fineCount + (maxShort-fineSlot)/wideStep
)

// A block is an array of slots.
type block struct {
	data  []byte // nil while it is empty
	size  uint16 // of a slot
	slots uint16
	used  uint16
	fresh uint16 // the first slot of those that were never used
	free  uint16 // plus 1: the first slot of those that were freed; it says which is the next one
	class uint8
}

// suits reports whether a value that has become size bytes stays in its slot: as long as it fills half. A job's state grows with each
// claim and shrinks with each completion, and jobs that fire together would empty their blocks and fill new ones every time.
func (b *block) suits(size int) bool {
	return size <= int(b.size) && int(b.size) <= max(2*size, fineStep)
}

// A class is what the blocks of one slot size share.
type class struct {
	room  []uint32 // the blocks with a free slot; the last one is used first
	slots int      // in the newest block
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

// get returns a value, to be read until the next change; see [values.keep].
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

// keep returns a value that no change touches.
func (v *values) keep(at ref) []byte {
	b := v.get(at)
	if at >= isLong || b == nil {
		return b
	}
	return append(make([]byte, 0, len(b)), b...)
}

// replace frees the value at old and makes room for one of n bytes, which the caller has to write.
func (v *values) replace(old ref, n int) (ref, []byte) {
	size := n + prefixLen(n)
	if old != 0 && old < isLong && 0 < n && v.blocks[old>>slotBits].suits(size) {
		return old, prefix(v.slot(old), n)[:n]
	}
	v.free(old)
	switch {
	case n == 0:
		return 0, nil
	case size > maxShort:
		return v.takeLong(n)
	}
	at := v.take(classOf(size))
	return at, prefix(v.slot(at), n)[:n]
}

// slot returns the bytes of a slot.
func (v *values) slot(at ref) []byte {
	b := &v.blocks[at>>slotBits]
	from := int(at%maxSlots) * int(b.size)
	return b.data[from : from+int(b.size)]
}

// takeLong makes an object of n bytes.
func (v *values) takeLong(n int) (ref, []byte) {
	b := make([]byte, n)
	if last := len(v.longFree) - 1; last >= 0 {
		at := v.longFree[last]
		v.longFree = v.longFree[:last]
		v.long[at&^isLong] = b
		return at, b
	}
	v.long = append(v.long, b)
	return isLong | ref(len(v.long)-1), b //nolint:gosec // 2^31 long values do not fit in memory
}

// take takes a free slot of a class.
func (v *values) take(c int) ref {
	k := &v.classes[c]
	if len(k.room) == 0 {
		v.grow(c)
	}
	number := k.room[len(k.room)-1]
	b := &v.blocks[number]
	if b.data == nil {
		b.data = make([]byte, int(b.slots)*int(b.size))
	}
	slot := b.fresh
	if b.free == 0 {
		b.fresh++
	} else {
		slot = b.free - 1
		b.free = binary.LittleEndian.Uint16(b.data[int(slot)*int(b.size):])
	}
	if b.used++; b.used == b.slots {
		k.room = k.room[:len(k.room)-1]
	}
	return ref(number)<<slotBits | ref(slot)
}

// grow adds a block to a class. None has the number 0, so that no ref is 0.
func (v *values) grow(c int) {
	if len(v.blocks) == 0 {
		v.blocks = append(v.blocks, block{})
	}
	k, size := &v.classes[c], slotSize(c)
	k.slots = min(max(2*k.slots, fewSlots), maxBlock/size, maxSlots)
	k.room = append(k.room, uint32(len(v.blocks))) //nolint:gosec // see ref
	v.blocks = append(v.blocks, block{
		size:  uint16(size),    //nolint:gosec // at most maxShort
		slots: uint16(k.slots), //nolint:gosec // at most maxSlots
		class: uint8(c),        //nolint:gosec // less than classes
	})
}

// free frees a value. A block that becomes empty gives its bytes back, unless it is the one that is used next: one
// value that comes and goes must not cost a block each time.
func (v *values) free(at ref) {
	switch {
	case at == 0:
		return
	case at >= isLong:
		v.long[at&^isLong] = nil
		v.longFree = append(v.longFree, at)
		return
	}
	number := uint32(at >> slotBits)
	b := &v.blocks[number]
	binary.LittleEndian.PutUint16(v.slot(at), b.free)
	b.free = uint16(at%maxSlots) + 1
	b.used--
	k := &v.classes[b.class]
	if b.used == b.slots-1 {
		v.giveBack(k.next())
		k.room = append(k.room, number)
	}
	if number != k.next() {
		v.giveBack(number)
	}
}

// next returns the block that is used next; the block 0, which has no slots, if there is none.
func (k *class) next() uint32 {
	if len(k.room) == 0 {
		return 0
	}
	return k.room[len(k.room)-1]
}

// giveBack lets go of the bytes of a block, if no value is in it.
func (v *values) giveBack(number uint32) {
	if b := &v.blocks[number]; b.used == 0 {
		b.data, b.fresh, b.free = nil, 0, 0
	}
}

// prefix writes the length of what is to follow in b, at most 2^14-1, and returns the place for it.
func prefix(b []byte, n int) []byte {
	if n < 0x80 {
		b[0] = byte(n) //nolint:gosec // less than 0x80
		return b[1:]
	}
	b[0], b[1] = byte(n&0x7f|0x80), byte(n>>7) //nolint:gosec // at most 2^14-1
	return b[2:]
}

// prefixLen returns how many bytes prefix takes.
func prefixLen(n int) int {
	if n < 0x80 {
		return 1
	}
	return 2
}

// cut returns what stands in b behind its length, and what comes after it.
func cut(b []byte) (front, rest []byte) {
	n := int(b[0])
	if n < 0x80 {
		b = b[1:]
	} else {
		n, b = n&0x7f|int(b[1])<<7, b[2:]
	}
	return b[:n:n], b[n:]
}
