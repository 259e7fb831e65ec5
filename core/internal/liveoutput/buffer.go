package liveoutput

import (
	"bytes"
	"sync"

	"github.com/belfry-io/belfry/core/internal/step"
)

// minLiveOutput is the minimum number of bytes of recent output that are available during a run.
const minLiveOutput = 4 << 10

// A Buffer keeps the last step.MaxOutput bytes written to it.
type Buffer struct {
	mu    sync.Mutex
	data  []byte
	wrote int64 // total bytes written
}

// Write implements io.Writer, and never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.wrote += int64(len(p))
	b.data = append(b.data, p...)
	if len(b.data) > 2*step.MaxOutput { // trim rarely, so that many small writes stay cheap
		b.data = append(b.data[:0], b.data[len(b.data)-step.MaxOutput:]...)
	}
	return len(p), nil
}

// Kept returns the output to store with the outcome, and the total number of bytes written.
func (b *Buffer) Kept() (text string, wrote int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.last(step.MaxOutput)), b.wrote
}

// last returns up to n bytes from the end of the buffer. The caller must hold b.mu.
func (b *Buffer) last(n int) []byte { return b.data[max(0, len(b.data)-n):] }

// since returns the output after the first reported bytes, and the new total. If there is new
// output, the result is extended back to the last minLiveOutput bytes and limited to the last
// step.MaxOutput bytes.
func (b *Buffer) since(reported int64) (text []byte, wrote int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.wrote == reported {
		return nil, reported
	}
	n := int(min(max(b.wrote-reported, minLiveOutput), step.MaxOutput))
	return bytes.Clone(b.last(n)), b.wrote
}
