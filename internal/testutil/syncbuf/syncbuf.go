// Package syncbuf collects the output of a pod or a logger, so that a test can read it meanwhile.
package syncbuf

import (
	"strings"
	"sync"
)

// A Buffer is a text buffer that is safe for concurrent use. The zero value is empty.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write appends p. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text.Write(p)
	return len(p), nil
}

// String returns everything that has been written.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Pause blocks the other methods until Resume is called, as a stalled reader would.
func (b *Buffer) Pause() { b.mu.Lock() }

// Resume ends a Pause.
func (b *Buffer) Resume() { b.mu.Unlock() }
