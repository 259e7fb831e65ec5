// Package pack implements the binary encoding that the backends share: varints and length-prefixed
// strings and byte slices. A general-purpose encoding would cost more than the store operations
// that use it.
package pack

import (
	"encoding/binary"
	"math"
	"time"
)

// AppendUint appends v as an unsigned varint.
func AppendUint(b []byte, v uint64) []byte { return binary.AppendUvarint(b, v) }

// AppendInt appends v as a zigzag-encoded varint.
func AppendInt(b []byte, v int64) []byte { return binary.AppendVarint(b, v) }

// AppendBool appends the byte 1 for true or 0 for false.
func AppendBool(b []byte, v bool) []byte { //nolint:revive // v is data, not a control flag
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// AppendString appends s with a length prefix.
func AppendString(b []byte, s string) []byte { return append(AppendUint(b, uint64(len(s))), s...) }

// AppendBytes appends v with a length prefix.
func AppendBytes(b, v []byte) []byte { return append(AppendUint(b, uint64(len(v))), v...) }

// A Reader decodes values written by the Append functions. After the first error, every read
// returns a zero value and [Reader.Bad] reports true.
type Reader struct {
	b   []byte
	at  int // read offset; updating an int is cheaper than reslicing b
	bad bool
}

// Read returns a Reader that decodes b.
func Read(b []byte) Reader { return Reader{b: b} }

// Fail marks the input as malformed and skips the rest of it.
func (r *Reader) Fail() { r.at, r.bad = len(r.b), true }

// Bad reports whether a read has failed.
func (r *Reader) Bad() bool { return r.bad }

// Rest returns the unread input. The result has no spare capacity, so appending to it is safe.
func (r *Reader) Rest() []byte { return r.b[r.at:len(r.b):len(r.b)] }

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if r.at == len(r.b) {
		r.Fail()
		return 0
	}
	r.at++
	return r.b[r.at-1]
}

// Uint reads a value written by [AppendUint].
func (r *Reader) Uint() uint64 {
	if r.at < len(r.b) && r.b[r.at] < 0x80 { // fast path: most values are short lengths
		r.at++
		return uint64(r.b[r.at-1])
	}
	return r.longUint()
}

func (r *Reader) longUint() uint64 {
	v, n := binary.Uvarint(r.b[r.at:])
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.at += n
	return v
}

// Int reads a value written by [AppendInt].
func (r *Reader) Int() int64 {
	v := r.Uint()
	return int64(v>>1) ^ -int64(v&1)
}

// Small reads a signed varint and clamps it to 32 bits. An oversized value therefore still fails
// range checks on 32-bit platforms.
func (r *Reader) Small() int { return int(min(max(r.Int(), math.MinInt32), math.MaxInt32)) }

// Time reads a Unix time in microseconds and returns it in UTC.
func (r *Reader) Time() time.Time { return time.UnixMicro(r.Int()).UTC() }

// Bytes reads a value written by [AppendBytes]. The result aliases the input but has no spare
// capacity, so appending to it is safe.
func (r *Reader) Bytes() []byte {
	n := r.Uint()
	if n > uint64(len(r.b)-r.at) {
		r.Fail()
		return nil
	}
	from := r.at
	r.at += int(n)
	return r.b[from:r.at:r.at]
}

// String reads a value written by [AppendString].
func (r *Reader) String() string { return string(r.Bytes()) }

// Count reads an unsigned varint and fails if it exceeds limit.
func (r *Reader) Count(limit int) int {
	n := r.Uint()
	if n > uint64(limit) {
		r.Fail()
		return 0
	}
	return int(n)
}

// Items reads the length of a list whose items take at least size bytes each. It fails if the
// length exceeds limit or if the input is too short for that many items, so corrupt input cannot
// cause a large allocation.
func (r *Reader) Items(limit, size int) int { return r.Count(min(limit, len(r.b)/size)) }

// Bool reads a value written by [AppendBool].
func (r *Reader) Bool() bool { return r.Flags(1) == 1 }

// Flags reads a byte and fails if any bit outside known is set.
func (r *Reader) Flags(known byte) byte {
	b := r.Byte()
	if b&^known != 0 {
		r.Fail()
		return 0
	}
	return b
}
