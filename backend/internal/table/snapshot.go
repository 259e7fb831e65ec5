package table

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/core"
)

// formatVersion is the first byte of a snapshot. These frames follow it:
//
//	header:                       version, now
//	per record, in key order:     key, version, stripe, queue, due, state, spec, history
//	empty frame
//	per incident, oldest first:   key, entry
//	empty frame
//
// The due field is 0 for none, or 1 followed by the time. The history is up to 200 entries in slot
// order. An entry consists of slot, incident (1 or 0), time and data.
const formatVersion = 1

// ErrCorrupt is returned when the input is truncated, corrupt or not a snapshot.
var ErrCorrupt = errors.New("corrupt snapshot")

// Snapshot writes the table's current contents to w. The table must not change until Snapshot
// returns.
func (t *Table) Snapshot(w io.Writer) error {
	_, err := t.Freeze(new(sync.Mutex)).WriteTo(w)
	return err
}

// Restore builds a table from the snapshot in r, which must contain nothing else. It returns
// [ErrCorrupt] for invalid input, [core.ErrFormat] if a newer version of belfry wrote the snapshot,
// or the error from r.
func Restore(r io.Reader) (*Table, error) {
	t, err := restore(newFrameReader(r))
	if err != nil {
		return nil, fmt.Errorf("restore snapshot: %w", err)
	}
	return t, nil
}

// restore reads a whole snapshot.
func restore(in *frameReader) (*Table, error) {
	b, err := in.bytes(1)
	switch {
	case err != nil:
		return nil, err
	case b[0] == 0:
		return nil, ErrCorrupt
	case b[0] > formatVersion:
		return nil, fmt.Errorf("snapshot format %d: %w", b[0], core.ErrFormat)
	}
	t := New()
	if err := t.readHeader(in); err != nil {
		return nil, err
	}
	pending := make(map[int32][]dueEntry) // by partition number
	if err := t.readRows(in, pending); err != nil {
		return nil, err
	}
	for number, entries := range pending {
		t.partitions.list[number].load(entries)
	}
	if err := t.readIncidents(in); err != nil {
		return nil, err
	}
	return t, in.end()
}

func appendHeader(b []byte, version uint64, now int64) []byte {
	return pack.AppendInt(pack.AppendUint(b, version), now)
}

// readHeader reads the table's version and time.
func (t *Table) readHeader(in *frameReader) error {
	b, err := in.next()
	if err != nil {
		return err
	}
	f := frameDecoder{Reader: pack.Read(b)}
	t.version, t.now = f.Uint(), f.time()
	return f.end()
}

// readRows reads the records. Their keys must be strictly ascending, which also rules out
// duplicates.
func (t *Table) readRows(in *frameReader, pending map[int32][]dueEntry) error {
	var f frameDecoder
	var last []byte
	for {
		b, err := in.next()
		if err != nil || len(b) == 0 {
			return err
		}
		f.Reader = pack.Read(b)
		r := f.row()
		if err := f.end(); err != nil {
			return err
		}
		if !r.valid(t.version) || string(r.key) <= string(last) {
			return ErrCorrupt
		}
		last = append(last[:0], r.key...)
		t.load(&r, pending)
	}
}

func appendIncident(b []byte, in *incident) []byte {
	return appendEntry(pack.AppendString(b, in.key), &in.historyEntry)
}

// readIncidents reads the incident log.
func (t *Table) readIncidents(in *frameReader) error {
	for {
		b, err := in.next()
		if err != nil || len(b) == 0 {
			return err
		}
		f := frameDecoder{Reader: pack.Read(b)}
		next := incident{string(f.bytes(core.MaxKey)), f.entry()}
		if err := f.end(); err != nil {
			return err
		}
		n := len(t.incidents)
		if n == MaxIncidents || n > 0 && t.incidents[n-1].compare(next.time, next.key) > 0 {
			return ErrCorrupt
		}
		t.incidents = append(t.incidents, next)
	}
}
