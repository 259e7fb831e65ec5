package handlers

import (
	"io"
	"strings"
	"sync"
)

// A tailWriter forwards a program's output and keeps the last part of it for the log.
type tailWriter struct {
	to io.Writer

	mu   sync.Mutex
	text []byte
}

// maxTail is the maximum number of bytes of a program's output that are logged.
const maxTail = 500

func (e *tailWriter) Write(p []byte) (int, error) {
	e.mu.Lock()
	e.text = append(e.text, p[max(0, len(p)-maxTail):]...)
	if cut := len(e.text) - maxTail; cut > 0 {
		e.text = append(e.text[:0], e.text[cut:]...)
	}
	e.mu.Unlock()
	return e.to.Write(p)
}

func (e *tailWriter) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return strings.TrimSpace(strings.ToValidUTF8(string(e.text), ""))
}
