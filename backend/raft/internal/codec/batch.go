package codec

import (
	"strings"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// A Position identifies a point in the history of the store by its epoch and log index. The zero
// value means that the position is unknown.
type Position struct {
	Epoch string
	Index uint64
}

func appendPosition(b []byte, m Position) []byte {
	return pack.AppendUint(pack.AppendString(b, m.Epoch), m.Index)
}

func (dec *Decoder) position() Position { return Position{Epoch: dec.String(), Index: dec.Uint()} }

// An encoded batch consists of the client's Position, the keys of all operations as one string, and
// the operations. The keys are stored together so that they can be decoded with one allocation.
// Fields that the table does not need are omitted: Op.Server, and the Queue, Due, Spec and State of
// Op.Old.
//
// Versions and due times are delta-encoded against the previous operation, because they are similar
// within a batch.

// maxOps is the maximum number of operations that the decoder accepts. The lower limit
// core.MaxBatch is enforced when a batch is applied. If the decoder enforced it, one oversized
// batch in the log would halt all members.
const maxOps = 10 * core.MaxBatch

// Flags of an operation.
const (
	opDelete byte = 1 << iota
	opAnnounce
	opVersion // the record exists; its version follows
	opQueue   // the queue follows; otherwise it is the same as in the previous operation
	opDue
	opSpec
	opHistory

	opFlags = opDelete | opAnnounce | opVersion | opQueue | opDue | opSpec | opHistory
)

// Flags of a history entry.
const (
	entryIncident byte = 1 << iota
	entryKey           // the key follows; otherwise it is empty in an operation, or repeats the previous key in a page

	entryFlags = entryIncident | entryKey
)

// Minimum encoded sizes of an operation and of a history entry, in bytes.
const (
	minOpSize           = 4 // flags, key length, stripe, state length
	minHistoryEntrySize = 4 // flags, slot, time, data length
)

// A deltaState holds the values of the previous item, against which the next item is delta-encoded.
type deltaState struct {
	version uint64
	due     int64
	queue   string
}

// versionDelta returns v minus the previous version. The arithmetic wraps, so any difference can be
// encoded.
func (c *deltaState) versionDelta(v uint64) int64 {
	delta := int64(v - c.version)
	c.version = v
	return delta
}

// dueDelta returns due minus the previous due time.
func (c *deltaState) dueDelta(due int64) int64 {
	delta := due - c.due
	c.due = due
	return delta
}

// nextVersion is the inverse of versionDelta.
func (c *deltaState) nextVersion(delta int64) uint64 {
	c.version += uint64(delta)
	return c.version
}

// nextDue is the inverse of dueDelta.
func (c *deltaState) nextDue(delta int64) int64 {
	c.due += delta
	return c.due
}

// appendBatch encodes a batch of operations. The argument known is the latest position that the
// client has seen.
func appendBatch(b []byte, known Position, ops []core.Op) []byte {
	b = appendPosition(b, known)
	b = pack.AppendUint(b, uint64(len(ops)))
	keys := 0
	for i := range ops {
		keys += len(ops[i].Old.Key)
	}
	b = pack.AppendUint(b, uint64(keys))
	for i := range ops {
		b = append(b, ops[i].Old.Key...)
	}
	var prev deltaState
	for i := range ops {
		b = appendOp(b, &ops[i], &prev)
	}
	return b
}

// appendOp encodes an operation without its key.
func appendOp(b []byte, op *core.Op, prev *deltaState) []byte {
	at, flags := len(b), byte(0)
	b = append(b, 0)
	b = pack.AppendUint(b, uint64(len(op.Old.Key)))
	b = pack.AppendInt(b, int64(op.Old.Stripe))
	if op.Old.Version != 0 {
		flags |= opVersion
		b = pack.AppendInt(b, prev.versionDelta(op.Old.Version))
	}
	if op.New.Queue != prev.queue {
		flags |= opQueue
		prev.queue = op.New.Queue
		b = pack.AppendString(b, op.New.Queue)
	}
	if !op.New.Due.IsZero() {
		flags |= opDue
		b = pack.AppendInt(b, prev.dueDelta(ToMicros(op.New.Due)))
	}
	if len(op.New.Spec) > 0 {
		flags |= opSpec
		b = pack.AppendBytes(b, op.New.Spec)
	}
	b = pack.AppendBytes(b, op.New.State)
	if len(op.History) > 0 {
		flags |= opHistory
		b = appendHistory(b, op)
	}
	if op.Delete {
		flags |= opDelete
	}
	if op.Announce {
		flags |= opAnnounce
	}
	b[at] = flags
	return b
}

// appendHistory encodes the history entries of an operation. It omits keys that equal the
// operation's key.
func appendHistory(b []byte, op *core.Op) []byte {
	b = pack.AppendUint(b, uint64(len(op.History)))
	for i := range op.History {
		e := &op.History[i]
		b = appendHistoryEntry(b, e, e.Key == "" || e.Key == op.Old.Key)
	}
	return b
}

// appendHistoryEntry encodes a history entry. It omits the key if known is set.
func appendHistoryEntry(b []byte, e *core.Entry, known bool) []byte { //nolint:revive // known is a flag in the format
	flags := byte(0)
	if e.Incident {
		flags |= entryIncident
	}
	if !known {
		flags |= entryKey
	}
	b = append(b, flags)
	b = pack.AppendInt(b, int64(e.Slot))
	b = appendTime(b, e.Time)
	if !known {
		b = pack.AppendString(b, e.Key)
	}
	return pack.AppendBytes(b, e.Data)
}

// checkBatch returns the error that DecodeBatch would return for b, at a fraction of the cost.
func checkBatch(b []byte) error {
	dec := Decoder{pack.Read(b)}
	_, n, keys := dec.batchHeader()
	var prev deltaState
	for range n {
		var op core.Op
		keys = dec.op(&op, keys, &prev)
	}
	if len(keys) > 0 {
		dec.Fail()
	}
	return dec.Finish()
}

// batchHeader decodes the client's position, the number of operations and their concatenated keys.
func (dec *Decoder) batchHeader() (known Position, n int, keys string) {
	return dec.position(), dec.Items(maxOps, minOpSize), dec.String()
}

// DecodeBatch decodes a batch. It reuses ops if its capacity is sufficient, and all elements up to
// that capacity must be zero. Specs, states and history data in the result alias b. It returns an
// error if b is not a valid batch.
func DecodeBatch(ops []core.Op, b []byte) (Position, []core.Op, error) {
	dec := Decoder{pack.Read(b)}
	known, n, keys := dec.batchHeader()
	if cap(ops) < n {
		ops = make([]core.Op, n)
	}
	ops = ops[:n]
	var prev deltaState
	for i := range ops {
		keys = dec.op(&ops[i], keys, &prev)
	}
	if len(keys) > 0 {
		dec.Fail()
	}
	if err := dec.Finish(); err != nil {
		return Position{}, nil, err
	}
	return known, ops, nil
}

// op decodes an operation into op, which must be zero. It takes the operation's key from the front
// of keys and returns the remaining keys.
func (dec *Decoder) op(op *core.Op, keys string, prev *deltaState) string {
	flags := dec.Flags(opFlags)
	n := dec.Uint()
	if n > uint64(len(keys)) {
		dec.Fail()
		return keys
	}
	op.Delete, op.Announce = flags&opDelete != 0, flags&opAnnounce != 0
	op.Old.Key = keys[:n]
	op.Old.Stripe = dec.Small()
	if flags&opVersion != 0 {
		op.Old.Version = prev.nextVersion(dec.Int())
	}
	if flags&opQueue != 0 {
		prev.queue = dec.String()
	}
	op.New.Queue = prev.queue
	if flags&opDue != 0 {
		op.New.Due = table.Time(prev.nextDue(dec.Int()))
	}
	if flags&opSpec != 0 {
		op.New.Spec = dec.Bytes()
	}
	op.New.State = dec.Bytes()
	if flags&opHistory != 0 {
		op.History = dec.history()
	}
	if retainsKey(op) { // a substring would keep all keys of the batch in memory
		op.Old.Key = strings.Clone(op.Old.Key)
	}
	return keys[n:]
}

// maxHistoryEntries is the maximum number of history entries per operation that the decoder
// accepts. It exceeds the table's limit for the same reason as maxOps.
const maxHistoryEntries = 10 * core.MaxEntries

// history decodes the history entries of an operation. The table enforces the limit on their
// number.
func (dec *Decoder) history() []core.Entry {
	entries := make([]core.Entry, dec.Items(maxHistoryEntries, minHistoryEntrySize))
	for i := range entries {
		entries[i] = dec.historyEntry("")
	}
	return entries
}

// historyEntry decodes a history entry. If the entry has no encoded key, its key is known.
func (dec *Decoder) historyEntry(known string) core.Entry {
	flags := dec.Flags(entryFlags)
	e := core.Entry{Key: known, Slot: dec.Small(), Time: dec.Time(), Incident: flags&entryIncident != 0}
	if flags&entryKey != 0 {
		e.Key = dec.String()
	}
	e.Data = dec.Bytes()
	return e
}

// retainsKey reports whether the table keeps a reference to the operation's key. It does so for new
// records and for incidents.
func retainsKey(op *core.Op) bool {
	if op.Old.Version == 0 {
		return true
	}
	for i := range op.History {
		if op.History[i].Incident {
			return true
		}
	}
	return false
}

// OpSize returns an upper bound on the encoded size of op, in bytes.
func OpSize(op *core.Op) int {
	const number = 10 // maximum size of a varint
	n := 6*number + len(op.Old.Key) + len(op.New.Queue) + len(op.New.Spec) + len(op.New.State)
	for i := range op.History {
		n += 4*number + len(op.History[i].Key) + len(op.History[i].Data)
	}
	return n
}
