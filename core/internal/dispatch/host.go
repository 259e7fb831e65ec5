package dispatch

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Host is the pod that a Dispatcher serves. Its methods must neither block nor call the Dispatcher.
type Host interface {
	// Share describes the pod's part in the tasks with a queue and a qualified handler.
	Share(queue, handler string) *Share

	// Read starts to read the next page. The host passes the result to [Dispatcher.HandlePage].
	Read(read *Read)

	// Fetch starts to read records. The host passes the result to [Dispatcher.HandleFetch].
	Fetch(fetch *Fetch)

	// Send passes offers to the pods that watch their topics. They may be lost.
	Send(offers []Offer)

	// Release gives up the record and the group slot of a task whose turn has ended without a claim.
	Release(task *Task)

	// Scan requests a search of all lanes, because the Dispatcher has forgotten some.
	Scan()

	// NoteGap is like Scan, for a notification that the Dispatcher could not use. Calls can be frequent.
	NoteGap()

	// RoundTrip returns the typical duration of a store call.
	RoundTrip() time.Duration
}

// A Share is a pod's part in the tasks with one queue and one handler (R38).
type Share struct {
	Self    string // the pod's session
	Runs    bool   // the pod can run the tasks
	Owns    []bool // by stripe
	Stripes []int  // the stripes that the pod owns

	// Audience is equal for the handlers that the same pods have, and 0 if all pods of the queue do. It
	// must not change when a pod joins or leaves whose handlers are those of another pod.
	Audience uint64

	RunsElsewhere bool     // another pod can run the tasks
	Takers        []string // the other sessions that take offers of the tasks
	FreeWorkers   int      // of the takers, according to their heartbeats
	HasCapacity   bool     // a taker has no backlog, so its next free worker would be idle

	Helps map[string]storetype.TopicSet // the topics whose offers this pod and each taker receive
}

// OwnsLine reports whether the pod owns the groups in a line.
func (s *Share) OwnsLine(line lane.Line) bool { return s.Owns[int(line)%len(s.Owns)] }

// An Observation is what a read, a write or a change notification has shown about a record.
type Observation struct {
	step.LaneEntry // only the Key is set unless InLane is true

	Version uint64 // 0 if the record does not exist
	InLane  bool

	Record any // the host's decoded record with its definition, if that was read
	Size   int // of the definition, in bytes
}
