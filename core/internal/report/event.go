// Package report defines the events that pods and clients emit.
package report

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/step"
)

// An Event describes something that a pod did or observed. core.Event documents the fields and
// kinds.
type Event struct {
	Kind    EventKind
	Time    time.Time
	Session string
	Trigger step.Trigger
	Handler string
	Attempt int
	Token   uint64
	Outcome step.Outcome
	Late    time.Duration
	Took    time.Duration
	Retry   time.Time
	Tried   step.Attempt
	Err     error
	Waited  time.Duration
}

// EventKind identifies the type of an [Event].
type EventKind uint8

// Event kinds.
const (
	EventClaimed EventKind = iota + 1
	EventStarted
	EventRetry
	EventEnded
	EventSkipped
	EventConflict
	EventRefused
	EventSession
	EventPod
	EventClock
	EventStore
	EventUnserved
	EventUnreadable
	EventSpace
	EventRepeated // package core derives it from the other events
	EventStuck
	EventSuspect
	EventDropped // package core reports it for its own queue
)

// A Listener receives events.
type Listener interface {
	// Emit delivers an event. It must not block.
	Emit(event Event)

	// Wants reports whether events of a kind have a listener, so that the pod need not build
	// frequent events that would be discarded.
	Wants(kind EventKind) bool
}
