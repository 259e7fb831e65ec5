package codec

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/core"
)

// A log entry has this layout:
//
//	format, 1 byte
//	kind, 1 byte
//	the leader's clock in Unix microseconds, varint
//	body, which depends on the kind
//	CRC-32C of all preceding bytes, 4 bytes, little endian
//
// A member halts on an unknown format or kind, because skipping the entry would make its state
// diverge. Any change to the meaning of an entry, including a change to the table's rules,
// therefore needs a new format or kind number.

// EntryFormat is the format that this version writes, and the only one it reads.
const EntryFormat = 2

// A Kind is the type of a log entry.
type Kind byte

// These are the kinds of log entry.
const (
	KindBootstrap Kind = 1 // starts a cluster, or a new epoch after a recovery
	KindBatch     Kind = 2 // applies a batch of operations
	KindAdopt     Kind = 3 // starts a new epoch that clients of earlier epochs may switch to
	KindVerify    Kind = 4 // makes every member hash its state; the body is empty
	KindRewrite   Kind = 5 // replaces the data of incidents; the body is a history page

	LastKind = KindRewrite
)

// These constants limit the size and contents of a log entry.
const (
	minEntrySize  = 2 + 1 + crc32.Size
	MaxPastEpochs = 16             // maximum number of earlier epochs in a KindAdopt entry and in the FSM
	MaxClock      = 253402300799e6 // end of the year 9999, the latest time that the table accepts
)

var entryCRCTable = crc32.MakeTable(crc32.Castagnoli) //nolint:gochecknoglobals // constant

// AppendEntry appends an encoded log entry to b. It clamps clock to the range from 0 to MaxClock.
func AppendEntry(b []byte, k Kind, clock int64, body []byte) []byte {
	at := len(b)
	b = slices.Grow(b, len(body)+16)
	b = append(b, EntryFormat, byte(k))
	b = pack.AppendInt(b, min(max(clock, 0), MaxClock))
	b = append(b, body...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[at:], entryCRCTable))
}

// DecodeEntry decodes a log entry. The returned body aliases b. It returns [core.ErrFormat] if the
// format or the kind is unknown.
func DecodeEntry(b []byte) (k Kind, clock int64, body []byte, err error) {
	if len(b) < minEntrySize {
		return 0, 0, nil, fmt.Errorf("entry is too short (%d bytes): %w", len(b), ErrCorrupt)
	}
	if b[0] != EntryFormat {
		return 0, 0, nil, fmt.Errorf("entry has format %d, but this version supports format %d: %w", b[0], EntryFormat, core.ErrFormat)
	}
	end := len(b) - crc32.Size
	if crc32.Checksum(b[:end], entryCRCTable) != binary.LittleEndian.Uint32(b[end:]) {
		return 0, 0, nil, fmt.Errorf("entry has a wrong checksum: %w", ErrCorrupt)
	}
	k = Kind(b[1])
	if k < KindBootstrap || k > LastKind {
		return 0, 0, nil, fmt.Errorf("entry has type %d, but this version supports only types 1 to %d: %w", k, LastKind, core.ErrFormat)
	}
	dec := Decoder{pack.Read(b[2:end])}
	clock = dec.Int()
	if dec.Bad() || clock < 0 || clock > MaxClock {
		return 0, 0, nil, fmt.Errorf("the log entry has an invalid timestamp: %w", ErrCorrupt)
	}
	return k, clock, dec.Rest(), nil
}

// AppendBootstrap appends the body of a KindBootstrap entry to b. Both IDs must be 1 to 128 bytes
// long.
func AppendBootstrap(b []byte, cluster, epoch string) []byte {
	return pack.AppendString(pack.AppendString(b, cluster), epoch)
}

// DecodeBootstrap decodes the body of a KindBootstrap entry.
func DecodeBootstrap(b []byte) (cluster, epoch string, err error) {
	dec := Decoder{pack.Read(b)}
	cluster, epoch = dec.ID(), dec.ID()
	if cluster == "" || epoch == "" {
		dec.Fail()
	}
	return cluster, epoch, dec.Finish()
}

// AppendAdopt appends the body of a KindAdopt entry to b. The new epoch must be 1 to 128 bytes
// long. The argument replaced lists epochs, besides the FSM's own, whose clients may switch to the
// new epoch. Only the first 16 valid IDs are encoded.
func AppendAdopt(b []byte, epoch string, replaced []string) []byte {
	ids := make([]string, 0, MaxPastEpochs)
	for _, id := range replaced {
		if id != "" && len(id) <= MaxIDLen && len(ids) < MaxPastEpochs {
			ids = append(ids, id)
		}
	}
	b = pack.AppendString(b, epoch)
	return AppendIDs(b, ids)
}

// DecodeAdopt decodes the body of a KindAdopt entry.
func DecodeAdopt(b []byte) (epoch string, replaced []string, err error) {
	dec := Decoder{pack.Read(b)}
	epoch, replaced = dec.ID(), dec.IDs()
	if epoch == "" {
		dec.Fail()
	}
	return epoch, replaced, dec.Finish()
}

// AppendIDs appends a list of cluster or epoch IDs to b.
func AppendIDs(b []byte, ids []string) []byte {
	b = pack.AppendUint(b, uint64(len(ids)))
	for _, id := range ids {
		b = pack.AppendString(b, id)
	}
	return b
}

// IDs reads a list of at most MaxPastEpochs IDs.
func (dec *Decoder) IDs() []string {
	var ids []string
	for n := dec.Items(MaxPastEpochs, 1); n > 0; n-- {
		ids = append(ids, dec.ID())
	}
	return ids
}

// EntrySize returns the approximate size of a stored log entry, in bytes.
func EntrySize(log *hraft.Log) int64 {
	return int64(len(log.Data)+len(log.Extensions)) + entryOverhead
}

// entryOverhead is the approximate number of bytes that a stored log entry takes in addition to its data.
const entryOverhead = 72
