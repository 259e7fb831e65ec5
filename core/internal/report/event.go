// Package report defines the events that pods and clients emit.
package report

import "github.com/belfry-io/belfry/core/jobtype"

// A Listener receives events.
type Listener interface {
	// Emit delivers an event. It must not block.
	Emit(event jobtype.Event)

	// Wants reports whether events of a kind have a listener, so that the pod need not build
	// frequent events that would be discarded.
	Wants(kind jobtype.EventKind) bool
}
