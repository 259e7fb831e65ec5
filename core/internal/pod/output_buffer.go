package pod

import (
	"bytes"
	"sync"

	"github.com/belfry-io/belfry/core/internal/step"
)

// minLiveOutput is the minimum number of bytes of recent output that are available during a run.
const minLiveOutput = 4 << 10

// A tailBuffer keeps the last step.MaxOutput bytes written to it.
type tailBuffer struct {
	mu    sync.Mutex
	data  []byte
	wrote int64 // total bytes written
}

func (t *tailBuffer) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wrote += int64(len(p))
	t.data = append(t.data, p...)
	if len(t.data) > 2*step.MaxOutput { // trim rarely, so that many small writes stay cheap
		t.data = append(t.data[:0], t.data[len(t.data)-step.MaxOutput:]...)
	}
	return len(p), nil
}

// kept returns the output to store with the outcome, and the total number of bytes written.
func (t *tailBuffer) kept() (text string, wrote int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.last(step.MaxOutput)), t.wrote
}

// last returns up to n bytes from the end of the buffer. The caller must hold t.mu.
func (t *tailBuffer) last(n int) []byte { return t.data[max(0, len(t.data)-n):] }

// since returns the output after the first reported bytes, and the new total. If there is new
// output, the result is extended back to the last minLiveOutput bytes and limited to the last
// step.MaxOutput bytes.
func (t *tailBuffer) since(reported int64) (text []byte, wrote int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.wrote == reported {
		return nil, reported
	}
	n := int(min(max(t.wrote-reported, minLiveOutput), step.MaxOutput))
	return bytes.Clone(t.last(n)), t.wrote
}
