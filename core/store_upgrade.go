package core

import "context"

// An Upgrader is a Store whose own layout depends on the store's level; see [Upgrade]. The Store
// contract must hold at every level and throughout a change. A wrapper around a Store should forward
// these methods, or else the store keeps its layout.
type Upgrader interface {
	// SetLevel does a bounded part of the change to a higher or lower level, and reports whether the
	// change is complete. Any client can continue the change, or reverse it.
	SetLevel(ctx context.Context, level int) (done bool, err error)

	// HasLevel reports whether the store has the layout of the level, with no change in progress.
	HasLevel(ctx context.Context, level int) (bool, error)
}

// A DueSampler is a [DueCounter] that keeps the stripes of some ranges together, so that reading a
// few stripes is not a cheap way to sample those ranges.
//
// SampleDue returns up to q.Limit of the records that match q, each with the same probability. The
// engine passes all stripes in order, and no AfterKey. If the error matches [errors.ErrUnsupported],
// the engine reads a few stripes instead.
type DueSampler interface {
	SampleDue(ctx context.Context, q DueQuery) ([]Record, error)
}
