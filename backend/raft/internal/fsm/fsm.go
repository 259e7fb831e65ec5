package fsm

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
)

// An FSM is the replicated state machine. It holds the table of records, the cluster ID, the epoch
// and the store clock. Its state depends only on the log entries, never on the local clock,
// randomness or settings.
//
// The FSM halts on an entry that it cannot decode, because skipping the entry would make it diverge
// from other members. A halted FSM applies no more entries, and its reads and snapshots fail.
//
// Raft calls Apply, ApplyBatch, Snapshot and Restore one at a time. All other methods are safe for
// concurrent use.
type FSM struct {
	onHalt  func(error)
	halted  chan struct{} // closed when haltErr is set
	haltErr error         // reason why the FSM halted
	feed    table.Feed
	applied indexWaiter
	ops     []core.Op // buffer reused for each batch

	decompressBuf []byte // buffer reused for each batch

	hashing   sync.WaitGroup
	rewritten atomic.Bool // see TakeSnapshotRequest

	mu    sync.RWMutex
	table *table.Table
	meta  metadata
}

var _ hraft.BatchingFSM = (*FSM)(nil)

// New returns an empty FSM. If the FSM halts, it calls halt once with the reason, without holding a
// lock. The call runs on the goroutine that applies entries. The function must not shut Raft down,
// because the shutdown waits for that goroutine.
func New(halt func(error)) *FSM {
	return &FSM{onHalt: halt, halted: make(chan struct{}), table: table.New()}
}

// Apply implements [hraft.FSM]. It returns a *[codec.ApplyResult].
func (m *FSM) Apply(l *hraft.Log) any { return m.ApplyBatch([]*hraft.Log{l})[0] }

// ApplyBatch implements [hraft.BatchingFSM]. Each result is a *[codec.ApplyResult], or nil for
// Raft's internal entries.
func (m *FSM) ApplyBatch(logs []*hraft.Log) []any {
	results := make([]any, len(logs))
	alive := m.haltErr == nil // only this goroutine sets it
	at := m.applied.index()
	m.mu.Lock()
	for i, l := range logs {
		if l.Type == hraft.LogCommand {
			results[i] = m.apply(l.Index, l.Data)
		}
		if m.haltErr == nil {
			at = l.Index
		}
	}
	m.mu.Unlock()
	m.applied.set(at)
	if alive && m.haltErr != nil {
		m.onHalt(m.haltErr)
	}
	return results
}

// apply applies one entry, and halts the FSM if the entry cannot be decoded. The caller must hold
// m.mu.
func (m *FSM) apply(index uint64, data []byte) *codec.ApplyResult {
	if m.haltErr != nil {
		return &codec.ApplyResult{Err: m.haltErr}
	}
	a, err := m.applyEntry(index, data)
	if err != nil {
		m.haltErr = fmt.Errorf("the state machine halted at log entry %d: %w", index, err)
		close(m.halted)
		return &codec.ApplyResult{Err: m.haltErr}
	}
	a.Now, a.Server = m.meta.now, m.meta.cluster
	a.Position = codec.Position{Epoch: m.meta.epoch, Index: index}
	return a
}

// applyEntry decodes an entry completely before it changes any state. Any error halts the FSM.
func (m *FSM) applyEntry(index uint64, data []byte) (*codec.ApplyResult, error) {
	k, clock, body, err := codec.DecodeEntry(data)
	if err != nil {
		return nil, err
	}
	if breakClock {
		clock = time.Now().UnixMicro()
	}
	switch k {
	case codec.KindBootstrap:
		cluster, epoch, err := codec.DecodeBootstrap(body)
		if err != nil {
			return nil, err
		}
		m.meta.advance(index, clock)
		m.meta.bootstrap(cluster, epoch)
	case codec.KindBatch:
		return m.applyOps(index, clock, body)
	case codec.KindAdopt:
		epoch, replaced, err := codec.DecodeAdopt(body)
		if err != nil {
			return nil, err
		}
		m.meta.advance(index, clock)
		m.meta.adopt(epoch, replaced)
	case codec.KindVerify:
		if len(body) > 0 {
			return nil, fmt.Errorf("the log entry has a body, but entries of type \"verify\" must be empty: %w", codec.ErrCorrupt)
		}
		m.meta.advance(index, clock)
		m.meta.verified = m.startVerification(index)
	case codec.KindRewrite:
		return m.applyRewrite(index, clock, body)
	}
	return &codec.ApplyResult{}, nil
}

// applyOps applies a KindBatch entry.
func (m *FSM) applyOps(index uint64, clock int64, body []byte) (*codec.ApplyResult, error) {
	body, err := codec.Decompress(m.decompressBuf, body)
	if err != nil {
		return nil, err
	}
	m.decompressBuf = body // safe to reuse, because the table copies the data that it stores
	known, ops, err := codec.DecodeBatch(m.ops, body)
	if err != nil {
		return nil, err
	}
	m.meta.advance(index, clock)
	if breakStamp {
		stampWithLocalTime(ops)
	}
	a := &codec.ApplyResult{}
	if a.Follow, a.Err = m.meta.checkEpoch(known, index); a.Err == nil {
		a.Results, a.Err = m.table.Apply(ops, table.Time(m.meta.now))
	}
	if a.Err == nil {
		for i := range ops {
			ops[i].Topic = core.TopicOf(&ops[i]) // the log has no topics
		}
		m.feed.Announce(ops, a.Results)
	}
	clear(ops) // release the entry's memory; DecodeBatch also needs zeroed elements
	m.ops = ops
	return a, nil
}

// applyRewrite applies a KindRewrite entry.
func (m *FSM) applyRewrite(index uint64, clock int64, body []byte) (*codec.ApplyResult, error) {
	entries, err := codec.DecodeHistoryPage(body)
	if err != nil {
		return nil, err
	}
	m.meta.advance(index, clock)
	m.rewritten.Store(true)
	return &codec.ApplyResult{Err: m.table.RewriteIncidents(entries)}, nil
}

// TakeSnapshotRequest reports whether a KindRewrite entry was applied since the previous call. A snapshot
// is then due, because the latest one still has the replaced data.
func (m *FSM) TakeSnapshotRequest() bool { return m.rewritten.Swap(false) }

// AppliedIndex returns the index of the latest applied entry, or 0 if there is none. It includes
// those of Raft's internal entries that are passed to the FSM.
func (m *FSM) AppliedIndex() uint64 { return m.applied.index() }

// WaitApplied waits until the entry at index is applied. It returns an error if ctx ends or the FSM
// halts.
//
// The index must belong to a command entry, as the index in a [codec.ApplyResult] does. Raft does
// not pass all of its internal entries to the FSM, so a wait for one of those might never end.
func (m *FSM) WaitApplied(ctx context.Context, index uint64) error {
	for {
		wake := m.applied.waitChan(index)
		if wake == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("stopped waiting for log entry %d to be applied: %w", index, ctx.Err())
		case <-m.halted:
			return m.haltErr
		case <-wake:
		}
	}
}

// Identity returns the cluster ID, the epoch and the index of the latest command entry. All are
// zero until the first such entry is applied.
func (m *FSM) Identity() (cluster string, at codec.Position) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.meta.cluster, codec.Position{Epoch: m.meta.epoch, Index: m.meta.index}
}

// Clock returns the store clock in Unix microseconds. It is the highest timestamp of all applied
// entries.
func (m *FSM) Clock() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.meta.now
}

// RecordCount returns the number of records.
func (m *FSM) RecordCount() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.table.Len()
}

// Size returns the estimated memory of the records, in bytes.
func (m *FSM) Size() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.table.Size()
}

// SpecLen returns the length of a record's spec, or 0 if the record does not exist.
func (m *FSM) SpecLen(key string) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.table.SpecLen(key)
}

// Query runs a read-only method of the local table under the read lock. It returns
// [core.ErrInvalid] for an invalid query, or the halt error if the FSM has halted.
func (m *FSM) Query[Q, R any](q Q, query func(*table.Table, Q) (R, error)) (R, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.haltErr != nil {
		var none R
		return none, m.haltErr
	}
	return query(m.table, q)
}
