package transfer

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// A backup file is the line "belfry backup 1" followed by one Zstandard stream. The stream holds
// frames. Each frame is a length and that many bytes:
//
//   - The first frame is the header in JSON.
//   - Each further frame is one item; see appendItem.
//   - An empty frame ends the list. It is followed by the SHA-256 of the stream up to that point.
//
// Lengths and numbers are varints as in encoding/binary. Times are microseconds since the Unix epoch,
// and 0 means none.
const (
	magic   = "belfry backup "
	version = 1

	// maxFrame exceeds the largest item that a store can return.
	maxFrame = 16 << 20
)

type header struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"`
	Skew int64     `json:"skew"` // the store's clock minus the clock of the machine that took the backup, in microseconds
}

// appendItem appends the key, queue, stripe, due time, spec and state of the record, and the number
// of history entries. Each entry follows as its key, slot, time and data.
func appendItem(b []byte, it *admintype.Item) []byte {
	r := &it.Record
	b = binary.AppendVarint(appendBytes(appendBytes(b, r.Key), r.Queue), int64(r.Stripe))
	b = appendBytes(appendBytes(appendTime(b, r.Due), r.Spec), r.State)
	b = binary.AppendVarint(b, int64(len(it.History)))
	for i := range it.History {
		e, key := &it.History[i], ""
		if r.Key == "" {
			key = e.Key
		}
		b = appendBytes(appendTime(binary.AppendVarint(appendBytes(b, key), int64(e.Slot)), e.Time), e.Data)
	}
	return b
}

func appendBytes[T string | []byte](b []byte, data T) []byte {
	return append(binary.AppendVarint(b, int64(len(data))), data...)
}

func appendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return binary.AppendVarint(b, 0)
	}
	return binary.AppendVarint(b, t.UnixMicro())
}

var errItem = errors.New("a record is malformed")

// decodeItem decodes the result of appendItem. The item shares memory with b.
func decodeItem(b []byte) (admintype.Item, error) {
	d := itemDecoder{rest: b}
	it := admintype.Item{Record: core.Record{
		Key: string(d.bytes(core.MaxKey)), Queue: string(d.bytes(core.MaxKey)), Stripe: int(d.number(4095)), Due: d.time(),
		Spec: d.bytes(core.MaxSpec), State: d.bytes(core.MaxState),
	}}
	for n := d.number(core.MaxPage); n > 0 && !d.failed; n-- {
		e := core.Entry{Key: string(d.bytes(core.MaxKey)), Slot: int(d.number(core.MaxSlots - 1)), Time: d.time(), Data: d.bytes(core.MaxEntry)}
		d.failed = d.failed || (e.Key == "") == (it.Record.Key == "")
		it.History = append(it.History, e)
	}
	if d.failed || len(d.rest) > 0 {
		return admintype.Item{}, errItem
	}
	return it, nil
}

type itemDecoder struct {
	rest   []byte
	failed bool
}

// number reads a number from 0 to limit.
func (d *itemDecoder) number(limit int64) int64 {
	v, n := binary.Varint(d.rest)
	if n <= 0 || v < 0 || v > limit {
		d.failed = true
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *itemDecoder) bytes(limit int64) []byte {
	n := d.number(limit)
	if n > int64(len(d.rest)) {
		d.failed = true
		return nil
	}
	data := d.rest[:n:n]
	d.rest = d.rest[n:]
	return data
}

func (d *itemDecoder) time() time.Time {
	const endOfYear9999 = 253402300799999999
	if us := d.number(endOfYear9999); us != 0 {
		return time.UnixMicro(us).UTC()
	}
	return time.Time{}
}
