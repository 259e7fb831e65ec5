//go:build !belfrysim

package raft

import (
	"time"

	hraft "github.com/hashicorp/raft"
)

// The simulation enables these deliberate bugs one at a time, to check that it detects them (see
// sim.go). In all other builds they are constant and false.
const (
	breakLost   = false // a write that lost its leader counts as not sent, and is proposed again
	breakResend = false // a write whose response was lost counts as not sent, and is sent again
	breakFresh  = false // a follower serves reads whenever it receives heartbeats
	breakSeen   = false // reads do not wait for the client's own writes
	breakPush   = false // the leader pushes the end of its log as the commit index
)

// A sim holds the simulation hooks. It is empty in normal builds.
type sim struct{} //nolint:unused // the type of a field that only simulation builds use

// raftFSM returns the state machine to pass to Raft.
func (n *node) raftFSM() hraft.FSM { return n.fsm }

// logStore returns the log store to pass to Raft.
func (n *node) logStore() hraft.LogStore { return n.disk.LogStore() }

// beginClock starts the leader's clock.
func (n *node) beginClock() { n.clock.begin(n.correctedNow(), n.fsm.Clock()) }

// storeClock returns the current store clock in Unix microseconds. It is valid only on the leader.
func (n *node) storeClock() int64 { return n.clock.stamp(n.correctedNow()) }

// correctedNow returns the local time plus the offset from measureClockOffset. The offset is
// constant within a term, so readings from one term are comparable.
func (n *node) correctedNow() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) }

// wallNow returns the member's uncorrected wall clock.
func (n *node) wallNow() time.Time { return time.Now() }
