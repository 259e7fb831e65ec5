package etcd

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// format is the format version, which is stored as the first byte of every encoded value. Decoding
// a value with a higher version fails with [core.ErrFormat].
const format = 1

var errCorrupt = errors.New("value is not in belfry's format")

// encodeRecord encodes a record as format, stripe, due time, queue and State. The Spec is stored
// under a separate key. The record's key and version come from the etcd key and its revision.
func encodeRecord(r *core.Record, stripe int) []byte {
	b := make([]byte, 0, 3*binary.MaxVarintLen64+1+len(r.Queue)+len(r.State))
	b = append(b, format)
	b = pack.AppendUint(b, uint64(stripe))
	b = pack.AppendString(appendDue(b, r.Due), r.Queue)
	return append(b, r.State...)
}

// decodeRecord decodes a stored record. The returned State aliases v.
func decodeRecord(key string, version int64, v []byte) (core.Record, error) {
	u := newDecoder(v)
	r := core.Record{Key: key, Version: uint64(version)}
	r.Stripe = u.Count(table.MaxStripe)
	r.Due = u.due()
	r.Queue = u.String()
	if err := u.err(); err != nil {
		return core.Record{}, fmt.Errorf("record %q: %w", key, err)
	}
	r.State = u.bytes()
	return r, nil
}

const flagIncident = 1

// encodeEntry encodes a history entry as format, flags, time and Data. The slot is part of the etcd
// key.
func encodeEntry(e *core.Entry) []byte {
	b := make([]byte, 0, 2+binary.MaxVarintLen64+len(e.Data))
	b = append(b, format, 0)
	if e.Incident {
		b[1] |= flagIncident
	}
	b = pack.AppendInt(b, e.Time.UnixMicro())
	return append(b, e.Data...)
}

func decodeEntry(key string, slot int, v []byte) (core.Entry, error) {
	u := newDecoder(v)
	flags := u.Uint()
	at := u.Time()
	if err := u.err(); err != nil {
		return core.Entry{}, fmt.Errorf("cannot decode entry %d in the history of record %q: %w", slot, key, err)
	}
	return core.Entry{Key: key, Slot: slot, Time: at, Data: u.bytes(), Incident: flags&flagIncident != 0}, nil
}

// encodeIncident encodes an incident as format and Data. All other fields are part of the etcd key.
func encodeIncident(e *core.Entry) []byte {
	return append(append(make([]byte, 0, 1+len(e.Data)), format), e.Data...)
}

func decodeIncident(name string, v []byte) (core.Entry, error) {
	e, ok := parseIncident(name)
	u := newDecoder(v)
	switch err := u.err(); {
	case err != nil:
		return core.Entry{}, fmt.Errorf("incident %q: %w", name, err)
	case !ok:
		return core.Entry{}, fmt.Errorf("incident %q: %w", name, errCorrupt)
	}
	e.Data = u.bytes()
	return e, nil
}

const flagDeleted = 1

// encodeChange encodes an announcement as format, flags, due time, queue and key. The version is
// the etcd revision.
func encodeChange(op *core.Op) []byte {
	b := []byte{format, 0}
	r := &op.New
	if op.Delete {
		b[1] |= flagDeleted
		r = &core.Record{Queue: op.Old.Queue}
	}
	b = pack.AppendString(appendDue(b, r.Due), r.Queue)
	return append(b, op.Old.Key...)
}

func decodeChange(version int64, v []byte) (core.Change, bool) {
	u := newDecoder(v)
	flags := u.Uint()
	r := core.Record{Version: uint64(version), Due: u.due(), Queue: u.String()}
	if flags&flagDeleted != 0 {
		r.Version = 0
	}
	if r.Key = string(u.Rest()); u.Bad() || table.CheckKey(r.Key) != nil {
		return core.Change{}, false
	}
	return core.ChangeOf(r), true
}

// appendDue appends a due time. The zero time is encoded as 0, and any other time as its
// zigzag-encoded microseconds plus 1.
func appendDue(b []byte, due time.Time) []byte {
	if due.IsZero() {
		return append(b, 0)
	}
	us := due.UnixMicro()
	return pack.AppendUint(b, uint64(us<<1^us>>63)+1)
}

// A decoder reads the fields of a stored value in order. After the first error, all reads return
// zero values.
type decoder struct {
	pack.Reader

	newer error // set if the value has a newer format version
}

// newDecoder returns a decoder for v after checking the format byte.
func newDecoder(v []byte) decoder {
	u := decoder{Reader: pack.Read(v)}
	if f := u.Byte(); f == 0 {
		u.Fail()
	} else if f > format {
		u.newer = fmt.Errorf("format %d: %w", f, core.ErrFormat)
		u.Fail()
	}
	return u
}

// err returns the first decoding error, or nil.
func (u *decoder) err() error {
	if u.Bad() {
		return cmp.Or(u.newer, errCorrupt)
	}
	return nil
}

func (u *decoder) due() time.Time {
	n := u.Uint()
	if n == 0 {
		return time.Time{}
	}
	n--
	return table.Time(int64(n>>1) ^ -int64(n&1))
}

// bytes returns the remaining bytes, or nil if there are none.
func (u *decoder) bytes() []byte {
	if rest := u.Rest(); len(rest) > 0 {
		return rest
	}
	return nil
}
