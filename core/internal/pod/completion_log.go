package pod

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/step"
)

// A sentCompletion is a run completion that the store has acknowledged. A failover can lose an
// acknowledged write. The record would then show a live pod holding a run that the pod has already
// forgotten, so pods keep recent completions and resend them (R8).
type sentCompletion struct {
	key    string
	at     time.Duration // monotonic time of the acknowledgement
	result step.RunResult
}

// Limits of the completion log. The count is approximate.
const (
	completionRetention = time.Minute
	maxCompletions      = 50000
)

// A completionLog holds the completions of the last minute, oldest first. It stores them in chunks,
// so that appending and expiring never copy entries.
type completionLog struct {
	chunks [][]sentCompletion
	count  int
}

// completionChunkSize is the number of completions in a chunk.
const completionChunkSize = 512

// add appends a completion. It expires old chunks whenever it starts a new one.
func (l *completionLog) add(key string, event *step.Event, now time.Duration) {
	last := len(l.chunks) - 1
	if last < 0 || len(l.chunks[last]) == completionChunkSize {
		l.expire(now)
		l.chunks = append(l.chunks, make([]sentCompletion, 0, completionChunkSize))
		last = len(l.chunks) - 1
	}
	l.chunks[last] = append(l.chunks[last], sentCompletion{key: key, at: now, result: event.RunResult})
	l.count++
}

// expire drops chunks whose completions are all too old. It also drops the oldest chunks while the
// log is over its size limit.
func (l *completionLog) expire(now time.Duration) {
	n := 0
	for _, chunk := range l.chunks {
		if now-chunk[len(chunk)-1].at <= completionRetention && l.count < maxCompletions {
			break
		}
		l.count -= len(chunk)
		n++
	}
	clear(l.chunks[:n])
	l.chunks = l.chunks[n:]
}

// take empties the log, and returns the completions of the last minute by record key.
func (l *completionLog) take(now time.Duration) map[string][]step.Event {
	byKey := map[string][]step.Event{}
	for _, chunk := range l.chunks {
		for i := range chunk {
			if c := &chunk[i]; now-c.at <= completionRetention {
				byKey[c.key] = append(byKey[c.key], step.Event{Type: step.EventFinished, RunResult: c.result})
			}
		}
	}
	*l = completionLog{}
	return byKey
}
