package fsm

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
)

// A snapshot has this layout:
//
//	magic, 7 bytes
//	format, 1 byte
//	length of the metadata, 4 bytes, little endian
//	metadata: cluster ID, epoch, past epochs, adopted flag, refused epochs, index, clock,
//	    and the index and hash of the latest verification
//	CRC-32C of all preceding bytes, 4 bytes, little endian
//	snapshot of the table
const (
	snapshotMagic   = "BELFRY\n"
	snapshotFormat  = 1
	maxMetadataSize = 64 << 10
)

var snapshotCRCTable = crc32.MakeTable(crc32.Castagnoli) //nolint:gochecknoglobals // constant

// A snapshot is a point-in-time view of the FSM. It can be written while the FSM applies more
// entries.
type snapshot struct {
	meta  metadata
	table *table.Image
}

// freeze returns a snapshot of the current state. The caller must hold m.mu for writing.
func (m *FSM) freeze() *snapshot {
	return &snapshot{meta: m.meta, table: m.table.Freeze(m.mu.RLocker())}
}

// Snapshot implements [hraft.FSM]. It blocks the FSM only while it creates a copy-on-write image of
// the table.
func (m *FSM) Snapshot() (hraft.FSMSnapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.haltErr != nil {
		return nil, m.haltErr
	}
	return m.freeze(), nil
}

// Restore implements [hraft.FSM]. If it fails, the FSM is unchanged. It returns [core.ErrFormat] if
// the snapshot has an unknown format.
func (m *FSM) Restore(r io.ReadCloser) error {
	defer r.Close()
	if m.haltErr != nil {
		return m.haltErr
	}
	b := bufio.NewReaderSize(r, 64<<10)
	md, err := readMetadata(b)
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	t, err := table.Restore(b)
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.table, m.meta = t, md
	m.mu.Unlock()
	m.applied.set(md.index)
	return nil
}

// Persist implements [hraft.FSMSnapshot].
func (snap *snapshot) Persist(sink hraft.SnapshotSink) error {
	if err := snap.write(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("close snapshot: %w", err)
	}
	return nil
}

// Release implements [hraft.FSMSnapshot].
func (snap *snapshot) Release() { snap.table.Release() }

// write encodes the snapshot to w.
func (snap *snapshot) write(w io.Writer) error {
	md := &snap.meta
	b := pack.AppendString(nil, md.cluster)
	b = codec.AppendIDs(pack.AppendString(b, md.epoch), md.pastEpochs)
	b = pack.AppendInt(pack.AppendUint(codec.AppendIDs(pack.AppendBool(b, md.adopted), md.refusedEpochs), md.index), md.now)
	index, hash := md.verified.result()
	b = pack.AppendString(pack.AppendUint(b, index), hash)
	head := append([]byte(snapshotMagic), snapshotFormat)
	head = binary.LittleEndian.AppendUint32(head, uint32(len(b)))
	head = append(head, b...)
	head = binary.LittleEndian.AppendUint32(head, crc32.Checksum(head, snapshotCRCTable))
	if _, err := w.Write(head); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	_, err := snap.table.WriteTo(w)
	return err
}

// readMetadata reads and verifies the header, which precedes the table's snapshot.
func readMetadata(r io.Reader) (metadata, error) {
	const first = len(snapshotMagic) + 1 + 4
	head := make([]byte, first, 256)
	if _, err := io.ReadFull(r, head); err != nil {
		return metadata{}, wrapTruncated(err)
	}
	if !bytes.HasPrefix(head, []byte(snapshotMagic)) {
		return metadata{}, fmt.Errorf("not a belfry snapshot: %w", codec.ErrCorrupt)
	}
	if v := head[len(snapshotMagic)]; v != snapshotFormat {
		return metadata{}, fmt.Errorf("snapshot has format %d, but this version supports format %d: %w", v, snapshotFormat, core.ErrFormat)
	}
	n := binary.LittleEndian.Uint32(head[first-4:])
	if n > maxMetadataSize {
		return metadata{}, fmt.Errorf("snapshot header is too large (%d bytes): %w", n, codec.ErrCorrupt)
	}
	head = append(head, make([]byte, n+crc32.Size)...)
	if _, err := io.ReadFull(r, head[first:]); err != nil {
		return metadata{}, wrapTruncated(err)
	}
	end := len(head) - crc32.Size
	if crc32.Checksum(head[:end], snapshotCRCTable) != binary.LittleEndian.Uint32(head[end:]) {
		return metadata{}, fmt.Errorf("header has a wrong checksum: %w", codec.ErrCorrupt)
	}
	return decodeMetadata(head[first:end])
}

// wrapTruncated converts an unexpected end of file to ErrCorrupt.
func wrapTruncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("snapshot is truncated: %w", codec.ErrCorrupt)
	}
	return err
}

// decodeMetadata decodes the metadata section of a snapshot.
func decodeMetadata(b []byte) (metadata, error) {
	dec := codec.NewDecoder(b)
	md := metadata{cluster: dec.ID(), epoch: dec.ID(), pastEpochs: dec.IDs(), adopted: dec.Bool(), refusedEpochs: dec.IDs(), index: dec.Uint(), now: dec.Int()}
	if v := (verification{index: dec.Uint(), hash: dec.ID()}); v.index > 0 {
		md.verified = &v
	}
	if md.now < 0 || md.now > codec.MaxClock {
		dec.Fail()
	}
	return md, dec.Finish()
}

// Close waits for background hashing to finish. Raft must be shut down first.
func (m *FSM) Close() { m.hashing.Wait() }
