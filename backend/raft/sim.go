//go:build belfrysim

package raft

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/fsm"
	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/core"
)

// This file is built only with the belfrysim tag. It lets test/sim run members on a simulated
// network and simulated disks, observe the entries that they apply, and inject bugs.

// A SimNetwork is one member's view of the simulated network.
type SimNetwork interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// A SimDisk is an in-memory disk that keeps its contents across restarts of a member.
type SimDisk struct{ disk *storage.Disk }

// NewSimDisk returns an empty disk for the member with the given ID. The member takes a snapshot
// when its log grows beyond the "threshold" argument. The "trailing" argument sets how much of the
// log is kept after a snapshot. Both sizes are in bytes.
func NewSimDisk(id string, threshold, trailing int64) *SimDisk {
	d := storage.NewMemory(id)
	d.SimCompaction(threshold, trailing)
	return &SimDisk{d}
}

// A Sim is the simulated environment in which a member or a client runs. For a client, only the
// Network field is required.
type Sim struct {
	Network SimNetwork
	Disk    *SimDisk
	Skew    func() time.Duration // returns the offset of the member's wall clock, which may jump
	Gate    func()               // blocks while the member's process is frozen
	Stamped func(us int64)       // called with every reading of the store clock
	Took    func()               // called when the member restores a snapshot, from the leader or at startup
	Applied func(*SimEntry)      // called after each entry is applied, including replays after a restart
}

// A SimEntry is a log entry together with the result of applying it.
type SimEntry struct {
	Index   uint64
	Clock   int64 // timestamp of the entry, in Unix microseconds
	Data    []byte
	Answer  []byte // encoded result
	Results []core.Result
	Err     error
	Hash    string // state hash, for a verification entry
}

// Ops returns the operations of a batch entry, or nil for other entries.
func (e *SimEntry) Ops() ([]core.Op, error) {
	k, _, body, err := codec.DecodeEntry(e.Data)
	if err != nil || k != codec.KindBatch {
		return nil, err
	}
	_, ops, err := codec.DecodeCompressedBatch(body)
	return ops, err
}

type sim struct{ *Sim }

// Simulated returns a copy of s that runs in the given simulated environment.
func (s Settings) Simulated(env *Sim) Settings {
	s.sim, s.network = sim{env}, env.Network
	if env.Disk != nil {
		s.disk = env.Disk.disk
	}
	return s
}

// SimKill simulates killing the member's process. It does not remove the member from the cluster.
// Disconnect the member's network before calling SimKill.
//
// The member may write to its disk while SimKill is running. This models the last writes of a real
// process before it is killed.
func (s *Store) SimKill() {
	if s.node != nil {
		s.node.failed.Store(true)
	}
	_ = s.Close() // a killed process reports no error
}

// A SimView is a member's own view of its Raft state.
type SimView struct {
	ID      string
	Leads   bool
	Term    uint64
	Applied uint64
	Clock   int64    // store clock; set only on the leader
	Voters  []string // IDs of the voters
	Others  []string // IDs of the non-voters
}

// SimView reads the member's state directly, without using the network.
func (s *Store) SimView() SimView {
	n := s.node
	v := SimView{ID: string(n.id())}
	if !n.running() {
		return v
	}
	l := n.leadership.Load()
	v.Leads, v.Term, v.Applied = l.self && l.ready && n.raft.State() == hraft.Leader, n.raft.CurrentTerm(), n.raft.AppliedIndex()
	if v.Leads {
		v.Clock = n.storeClock()
	}
	for _, m := range n.servers() {
		if m.Suffrage == hraft.Voter {
			v.Voters = append(v.Voters, string(m.ID))
		} else {
			v.Others = append(v.Others, string(m.ID))
		}
	}
	return v
}

// SimSnapshot makes the member take a snapshot immediately.
func (s *Store) SimSnapshot(ctx context.Context) error {
	if !s.node.running() {
		return nil
	}
	return storage.TakeSnapshot(ctx, s.node.raft)
}

// skewed returns the member's simulated wall clock plus its clock offset, in Unix microseconds.
func (n *node) skewed(now time.Time) int64 {
	return codec.ToMicros(n.skewedWall(now).Add(time.Duration(n.clockOffset.Load())))
}

func (n *node) skewedWall(now time.Time) time.Time {
	if n.settings.sim.Sim == nil || n.settings.sim.Skew == nil {
		return now
	}
	return now.Add(n.settings.sim.Skew())
}

// wallNow returns the member's simulated wall clock.
func (n *node) wallNow() time.Time { return n.skewedWall(time.Now()) }

func (n *node) beginClock() {
	now := time.Now()
	n.clock.set(now, max(n.skewed(now), n.fsm.Clock()))
	_ = n.storeClock()
}

func (n *node) storeClock() int64 {
	now := time.Now()
	us := n.clock.advance(now, n.skewed(now))
	if n.settings.sim.Sim != nil && n.settings.sim.Stamped != nil {
		n.settings.sim.Stamped(us)
	}
	return us
}

func (n *node) raftFSM() hraft.FSM {
	if n.settings.sim.Sim == nil {
		return n.fsm
	}
	return &simFSM{n.fsm, n.settings.sim.Sim}
}

func (n *node) logStore() hraft.LogStore {
	if n.settings.sim.Sim == nil {
		return n.disk.LogStore()
	}
	return simLogStore{n.disk.LogStore(), n.settings.sim.Gate}
}

// simLogStore blocks writes while the simulated process is frozen.
type simLogStore struct {
	hraft.LogStore

	gate func()
}

func (s simLogStore) IsMonotonic() bool { return storage.IsMonotonic(s.LogStore) }

func (s simLogStore) StoreLog(log *hraft.Log) error { return s.StoreLogs([]*hraft.Log{log}) }

func (s simLogStore) StoreLogs(logs []*hraft.Log) error {
	s.gate()
	defer s.gate()
	return s.LogStore.StoreLogs(logs)
}

// A simFSM reports every applied entry to the simulation.
type simFSM struct {
	*fsm.FSM

	sim *Sim
}

func (m *simFSM) Apply(l *hraft.Log) any { return m.ApplyBatch([]*hraft.Log{l})[0] }

func (m *simFSM) ApplyBatch(logs []*hraft.Log) []any {
	m.sim.Gate()
	results := make([]any, len(logs))
	for i := range logs {
		results[i] = m.FSM.ApplyBatch(logs[i : i+1])[0]
		if a, ok := results[i].(*codec.ApplyResult); ok {
			m.report(logs[i], a)
		}
	}
	return results
}

func (m *simFSM) Restore(r io.ReadCloser) error {
	m.sim.Gate()
	m.sim.Took()
	return m.FSM.Restore(r)
}

func (m *simFSM) report(l *hraft.Log, a *codec.ApplyResult) {
	e := &SimEntry{Index: l.Index, Data: l.Data, Answer: codec.AppendApplyResult(nil, a), Results: a.Results, Err: a.Err}
	k, clock, _, err := codec.DecodeEntry(l.Data)
	if err != nil {
		e.Err = errors.Join(e.Err, err)
	}
	e.Clock = clock
	if k == codec.KindVerify {
		_, e.Hash = m.LatestHash()
	}
	m.sim.Applied(e)
}

// SimVersion returns the version number that the store would assign to its next write. The "last"
// argument is the highest version assigned so far. The "clock" argument is the store's time at that
// write, in Unix microseconds.
func SimVersion(last uint64, clock int64) uint64 { return max(last+1, uint64(max(clock, 0))) }

// SimTime converts a store clock value to a time.
func SimTime(clock int64) time.Time { return table.Time(clock) }

//nolint:gochecknoglobals // fault switches for the simulation
var breakLost, breakResend, breakFresh, breakSeen, breakPush bool

// BreakRule enables deliberate bugs so that a test can check that the simulation detects them. The
// bugs affect every Raft member in this process. Do not call BreakRule while members are running.
//
// The argument is a comma-separated list of bug names. An empty string disables all bugs.
func BreakRule(names string) error {
	clock, stamp := fsm.SimSwitches()
	return core.SimBreak(names, map[string]*bool{
		"lost": &breakLost, "resend": &breakResend, "clock": clock, "stamp": stamp, "fresh": &breakFresh, "seen": &breakSeen,
		"push": &breakPush,
	})
}
