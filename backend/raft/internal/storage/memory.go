package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"
)

// errDiskClosed is returned by the stores of an in-memory disk after Close.
var errDiskClosed = errors.New("the disk is closed")

// NewMemory returns an in-memory disk for tests. A node that reopens the same Disk finds its
// earlier contents, and a new Disk simulates a wiped one. After Close, the stores of the old node
// can no longer change the contents.
func NewMemory(id string) *Disk {
	return &Disk{
		member:     member{Format: memberFormat, ID: id},
		saveMember: func(member) error { return nil },
		log:        slog.New(slog.DiscardHandler),
		logSize:    newLogSizeTracker(),
		memory:     &memoryBackend{logs: hraft.NewInmemStore()},
	}
}

// Stall makes appends to the log of an in-memory disk block until the duration has passed.
func (d *Disk) Stall(duration time.Duration) {
	d.memory.stalledUntil.Store(time.Now().Add(duration).UnixNano())
}

// A memoryBackend holds the contents of an in-memory disk.
type memoryBackend struct {
	logs       *hraft.InmemStore
	snapshots  memorySnapshots
	generation atomic.Uint64 // incremented by each Close

	stalledUntil atomic.Int64 // in Unix nanoseconds; see Stall
}

// A memoryHandle gives access to a memoryBackend until the disk is next closed.
type memoryHandle struct {
	memory     *memoryBackend
	generation uint64
}

func (m *memoryBackend) handle() memoryHandle { return memoryHandle{m, m.generation.Load()} }

func (h memoryHandle) check() error {
	if h.memory.generation.Load() != h.generation {
		return errDiskClosed
	}
	return nil
}

type memoryLogStore struct{ memoryHandle }

func (s memoryLogStore) FirstIndex() (uint64, error) {
	if err := s.check(); err != nil {
		return 0, err
	}
	return s.memory.logs.FirstIndex()
}

func (s memoryLogStore) LastIndex() (uint64, error) {
	if err := s.check(); err != nil {
		return 0, err
	}
	return s.memory.logs.LastIndex()
}

func (s memoryLogStore) GetLog(index uint64, log *hraft.Log) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.memory.logs.GetLog(index, log)
}

func (s memoryLogStore) StoreLog(log *hraft.Log) error { return s.StoreLogs([]*hraft.Log{log}) }

func (s memoryLogStore) StoreLogs(logs []*hraft.Log) error {
	time.Sleep(time.Until(time.Unix(0, s.memory.stalledUntil.Load())))
	if err := s.check(); err != nil {
		return err
	}
	return s.memory.logs.StoreLogs(logs)
}

func (s memoryLogStore) DeleteRange(first, last uint64) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.memory.logs.DeleteRange(first, last)
}

type memoryStableStore struct{ memoryHandle }

func (s memoryStableStore) Set(key, val []byte) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.memory.logs.Set(key, val)
}

func (s memoryStableStore) Get(key []byte) ([]byte, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return s.memory.logs.Get(key)
}

func (s memoryStableStore) SetUint64(key []byte, val uint64) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.memory.logs.SetUint64(key, val)
}

func (s memoryStableStore) GetUint64(key []byte) (uint64, error) {
	if err := s.check(); err != nil {
		return 0, err
	}
	return s.memory.logs.GetUint64(key)
}

// memorySnapshots keeps the latest completed snapshot. The in-memory store of hashicorp/raft is
// unsuitable because it also keeps canceled snapshots.
type memorySnapshots struct {
	mu     sync.Mutex
	latest *hraft.SnapshotMeta
	data   []byte
}

type memorySnapshotStore struct{ memoryHandle }

func (s memorySnapshotStore) Create(version hraft.SnapshotVersion, index, term uint64, configuration hraft.Configuration,
	configurationIndex uint64, _ hraft.Transport,
) (hraft.SnapshotSink, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return &memorySink{memoryHandle: s.memoryHandle, meta: hraft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: configuration.Clone(), ConfigurationIndex: configurationIndex,
	}}, nil
}

func (s memorySnapshotStore) List() ([]*hraft.SnapshotMeta, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	m := &s.memory.snapshots
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.latest == nil {
		return nil, nil
	}
	meta := *m.latest
	return []*hraft.SnapshotMeta{&meta}, nil
}

func (s memorySnapshotStore) Open(id string) (*hraft.SnapshotMeta, io.ReadCloser, error) {
	if err := s.check(); err != nil {
		return nil, nil, err
	}
	m := &s.memory.snapshots
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.latest == nil || m.latest.ID != id {
		return nil, nil, fmt.Errorf("snapshot %s does not exist", id)
	}
	meta := *m.latest
	return &meta, io.NopCloser(bytes.NewReader(m.data)), nil
}

type memorySink struct {
	memoryHandle

	meta hraft.SnapshotMeta
	data bytes.Buffer
	done bool
}

func (s *memorySink) ID() string { return s.meta.ID }

func (s *memorySink) Write(b []byte) (int, error) {
	if err := s.check(); err != nil {
		return 0, err
	}
	return s.data.Write(b)
}

func (s *memorySink) Close() error {
	if err := s.check(); err != nil || s.done {
		return err
	}
	s.done = true
	s.meta.Size = int64(s.data.Len())
	m := &s.memory.snapshots
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latest, m.data = &s.meta, s.data.Bytes()
	return nil
}

func (s *memorySink) Cancel() error {
	s.done = true
	return nil
}
