package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// errChecksum reports corrupt data. bbolt checksums only its meta pages, so it would not detect a
// flipped bit in an entry, a term or a vote. This file adds a CRC-32C to each of them.

var errChecksum = errors.New("the data does not match its checksum")

// errKeyNotFound reports a missing key. Do not change the text: hashicorp/raft compares it.
var errKeyNotFound = errors.New("not found")

// checksumLogStore appends a checksum to the Extensions field of each entry that it stores. It
// verifies and removes the checksum on reads.
type checksumLogStore struct{ hraft.LogStore }

const checksumSize = 4

// IsMonotonic implements [hraft.MonotonicLogStore].
func (s checksumLogStore) IsMonotonic() bool { return IsMonotonic(s.LogStore) }

func (s checksumLogStore) StoreLog(log *hraft.Log) error { return s.StoreLogs([]*hraft.Log{log}) }

// StoreLogs stores checksummed copies of the entries. It does not modify the originals, which may
// be shared.
func (s checksumLogStore) StoreLogs(logs []*hraft.Log) error {
	copies, checksummed := make([]hraft.Log, len(logs)), make([]*hraft.Log, len(logs))
	for i, log := range logs {
		copies[i] = *log
		copies[i].Extensions = binary.LittleEndian.AppendUint32(append([]byte(nil), log.Extensions...), logChecksum(log))
		checksummed[i] = &copies[i]
	}
	return s.LogStore.StoreLogs(checksummed)
}

func (s checksumLogStore) GetLog(index uint64, log *hraft.Log) error {
	*log = hraft.Log{}
	if err := s.LogStore.GetLog(index, log); err != nil {
		return err
	}
	n := len(log.Extensions) - checksumSize
	if n < 0 || log.Index != index {
		return fmt.Errorf("log entry %d is corrupt: %w", index, errChecksum)
	}
	sum := binary.LittleEndian.Uint32(log.Extensions[n:])
	log.Extensions = log.Extensions[:n:n]
	if n == 0 {
		log.Extensions = nil
	}
	if logChecksum(log) != sum {
		return fmt.Errorf("log entry %d is corrupt: %w", index, errChecksum)
	}
	return nil
}

// logChecksum returns the CRC-32C of an entry. It excludes AppendedAt, which is informational and
// loses precision when stored.
func logChecksum(log *hraft.Log) uint32 {
	var head [17]byte
	binary.LittleEndian.PutUint64(head[:], log.Index)
	binary.LittleEndian.PutUint64(head[8:], log.Term)
	head[16] = byte(log.Type)
	sum := crc32.Update(0, castagnoli(), head[:])
	return crc32.Update(crc32.Update(sum, castagnoli(), log.Data), castagnoli(), log.Extensions)
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// checksumStableStore appends a checksum to each value. The checksum also covers the key, so that a
// term cannot be mistaken for a vote.
type checksumStableStore struct{ hraft.StableStore }

func (s checksumStableStore) Set(key, val []byte) error {
	return s.StableStore.Set(key, binary.LittleEndian.AppendUint32(append([]byte(nil), val...), valueChecksum(key, val)))
}

func (s checksumStableStore) Get(key []byte) ([]byte, error) {
	b, err := s.StableStore.Get(key)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil, errKeyNotFound
	}
	if err != nil {
		return nil, err
	}
	n := len(b) - checksumSize
	if n < 0 || binary.LittleEndian.Uint32(b[n:]) != valueChecksum(key, b[:n]) {
		return nil, fmt.Errorf("the value stored under the key %q is corrupt: %w", key, errChecksum)
	}
	return b[:n:n], nil
}

func (s checksumStableStore) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

func (s checksumStableStore) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("the value stored under the key %q has %d bytes instead of 8: %w", key, len(b), errChecksum)
	}
	return binary.BigEndian.Uint64(b), nil
}

func valueChecksum(key, val []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli()), castagnoli(), val)
}
