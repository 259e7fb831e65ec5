package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A countingFSM is the smallest state machine that notices a lost, doubled or changed entry.
type countingFSM struct {
	mu    sync.Mutex
	count uint64
	sum   uint32
	bulk  int // bytes of padding in each snapshot
}

func (m *countingFSM) Apply(log *hraft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count++
	m.sum = crc32.Update(m.sum, castagnoli(), log.Data)
	return nil
}

func (m *countingFSM) Snapshot() (hraft.FSMSnapshot, error) {
	count, sum := m.get()
	b := binary.LittleEndian.AppendUint64(nil, count)
	b = binary.LittleEndian.AppendUint32(b, sum)
	return countingSnapshot(append(b, make([]byte, m.bulk)...)), nil
}

func (m *countingFSM) Restore(r io.ReadCloser) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if len(b) < 12 {
		return errors.New("too short")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count, m.sum, m.bulk = binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint32(b[8:]), len(b)-12
	return nil
}

func (m *countingFSM) get() (uint64, uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.count, m.sum
}

type countingSnapshot []byte

func (s countingSnapshot) Persist(sink hraft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (countingSnapshot) Release() {}

// discardLogger returns a logger that discards all messages.
func discardLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }

// mustOpen opens a disk and closes it when the test ends. A fatal disk error fails the test.
func mustOpen(t testing.TB, dir string) *Disk {
	t.Helper()
	d, err := Open(dir, waitfor.Limit, func(err error) { t.Errorf("fatal: %v", err) }, discardLogger())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, d) })
	return d
}

// mustClose closes d and fails the test on error. It may be called more than once.
func mustClose(t testing.TB, d *Disk) {
	t.Helper()
	if err := d.Close(); err != nil {
		t.Error(err)
	}
}

// A singleNode is a single-node Raft cluster.
type singleNode struct {
	*hraft.Raft

	m *countingFSM
}

// startSingleNode starts a node on d and waits until it is the leader. It bootstraps the cluster if
// d is empty.
func startSingleNode(t testing.TB, d *Disk, addr string, m *countingFSM) singleNode {
	t.Helper()
	id := d.Identity().ID
	_, trans := hraft.NewInmemTransport(membership.JoinAddr(id, addr))
	c := hraft.DefaultConfig()
	c.LocalID, c.LogOutput, c.BatchApplyCh, c.MaxAppendEntries = hraft.ServerID(id), io.Discard, true, 256
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	fresh, err := d.IsEmpty()
	if err != nil {
		t.Fatal(err)
	}
	if fresh {
		if err := d.SetCluster("cluster0"); err != nil {
			t.Fatal(err)
		}
		if err := hraft.BootstrapCluster(c, d.LogStore(), d.StableStore(), d.SnapshotStore(), trans, singleVoterConfig(id, addr)); err != nil {
			t.Fatal(err)
		}
	}
	r, err := hraft.NewRaft(c, m, d.LogStore(), d.StableStore(), d.SnapshotStore(), trans)
	if err != nil {
		t.Fatal(err)
	}
	s := singleNode{r, m}
	t.Cleanup(func() { s.stop(t) })
	waitfor.Value(t, "the node is the leader", r.LeaderCh())
	if err := r.Barrier(waitfor.Limit).Error(); err != nil {
		t.Fatal(err)
	}
	return s
}

// stop shuts the node down. It may be called more than once.
func (s singleNode) stop(t testing.TB) {
	t.Helper()
	if err := s.Shutdown().Error(); err != nil {
		t.Error(err)
	}
}

// apply commits count entries of the given size.
func (s singleNode) apply(t testing.TB, count, size int) {
	t.Helper()
	var futures []hraft.ApplyFuture
	for i := range count {
		data := binary.LittleEndian.AppendUint64(make([]byte, 0, size), uint64(i))
		futures = append(futures, s.Apply(data[:max(size, 8)], waitfor.Limit))
	}
	for _, f := range futures {
		if err := f.Error(); err != nil {
			t.Fatal(err)
		}
	}
}
