package clusterwatch

import (
	"context"
	"time"
)

const (
	minReuse    = 700 * time.Millisecond
	reuseFactor = 10
)

// ReuseTime returns for how long a reading is reused, given the time that it took.
func ReuseTime(took time.Duration) time.Duration { return max(minReuse, reuseFactor*took) }

// A Cache shares one reading between calls that are close together.
type Cache[T any] struct {
	read     func(context.Context) (T, error)
	reuse    func(took time.Duration) time.Duration
	readLock chan struct{} // guards the fields below

	last    T
	expires time.Time
}

// NewCache returns a cache that keeps each result of read for the time that reuse returns.
func NewCache[T any](read func(context.Context) (T, error), reuse func(took time.Duration) time.Duration) *Cache[T] {
	return &Cache[T]{read: read, reuse: reuse, readLock: make(chan struct{}, 1)}
}

// Get returns a recent reading, which the caller must not modify. Errors are not cached.
func (c *Cache[T]) Get(ctx context.Context) (T, error) {
	var none T
	select {
	case c.readLock <- struct{}{}:
		defer func() { <-c.readLock }()
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
	began := time.Now()
	if began.Before(c.expires) {
		return c.last, nil
	}
	value, err := c.read(ctx)
	if err != nil {
		return none, err
	}
	c.last = value
	c.expires = time.Now().Add(c.reuse(time.Since(began)))
	return value, nil
}
