package redis

import (
	"slices"
	"strconv"

	"github.com/belfry-io/belfry/core"
)

// An argBuffer stores the encoded arguments of a call in one buffer, because allocating them
// separately would be the client's largest cost. Arguments are returned as pointers, which can be
// added to an argument list without allocating. They are empty until finish is called.
type argBuffer struct {
	bytes []byte
	ends  []int
	args  []bufferedArg
	none  bufferedArg
}

// A bufferedArg is a command argument that go-redis writes unchanged.
type bufferedArg []byte

// MarshalBinary is called by go-redis while it writes the command.
func (t *bufferedArg) MarshalBinary() ([]byte, error) { return *t, nil }

// String returns the argument as text, for hooks that print commands.
func (t *bufferedArg) String() string { return string(*t) }

// argsPerOp is the maximum number of buffered arguments per operation: header, body and due time.
const argsPerOp = 3

// reset clears the buffer and reserves space for the given operations, reusing existing memory.
func (t *argBuffer) reset(ops []core.Op, positions []int) {
	size, n := 0, argsPerOp*len(positions)
	for _, at := range positions {
		op := &ops[at]
		size += 160 + len(op.Old.Queue) + len(op.New.Queue) + len(op.New.State) // room for seven 20-digit numbers
	}
	t.bytes, t.ends, t.args = slices.Grow(t.bytes[:0], size), slices.Grow(t.ends[:0], n), slices.Grow(t.args[:0], n)[:n]
}

// add registers the bytes that were appended to the buffer as the next argument. The slice b is the
// extended buffer.
func (t *argBuffer) add(b []byte) *bufferedArg {
	t.bytes = b
	t.ends = append(t.ends, len(b))
	return &t.args[len(t.ends)-1]
}

// head returns the expected header of the stored record. The header is empty if the record must not
// exist.
func (t *argBuffer) head(r *core.Record) *bufferedArg {
	if r.Version == 0 {
		return &t.none
	}
	return t.add(appendHead(t.bytes, r))
}

// body returns the encoded record without its version.
func (t *argBuffer) body(r *core.Record, stripe int) *bufferedArg {
	return t.add(append(appendIndexFields(t.bytes, r, stripe), r.State...))
}

func (t *argBuffer) due(r *core.Record) *bufferedArg {
	return t.add(strconv.AppendInt(t.bytes, r.Due.UnixMicro(), 10))
}

// finish points each argument at its bytes in the buffer.
func (t *argBuffer) finish() {
	from := 0
	for i, end := range t.ends {
		t.args[i] = t.bytes[from:end:end]
		from = end
	}
}
