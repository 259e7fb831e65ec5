package core

import "context"

// A DueSampler is a [DueCounter] that keeps the stripes of some ranges together, so that reading a
// few stripes is not a cheap way to sample those ranges.
//
// SampleDue returns up to q.Limit of the records that match q, each with the same probability. The
// engine passes all stripes in order, and no AfterKey. If the error matches [errors.ErrUnsupported],
// the engine reads a few stripes instead.
type DueSampler interface {
	SampleDue(ctx context.Context, q DueQuery) ([]Record, error)
}
