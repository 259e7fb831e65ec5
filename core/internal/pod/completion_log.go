package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A sentCompletion is a run completion that the store has acknowledged. A failover can lose an
// acknowledged write. The record would then show a live pod holding a run that the pod has already
// forgotten, so pods keep recent completions and resend them (R8).
type sentCompletion struct {
	key string
	at  time.Duration // monotonic time of the acknowledgement
	ev  step.RunResult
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
func (l *completionLog) add(key string, ev *step.Event, now time.Duration) {
	last := len(l.chunks) - 1
	if last < 0 || len(l.chunks[last]) == completionChunkSize {
		l.expire(now)
		l.chunks = append(l.chunks, make([]sentCompletion, 0, completionChunkSize))
		last = len(l.chunks) - 1
	}
	l.chunks[last] = append(l.chunks[last], sentCompletion{key: key, at: now, ev: ev.RunResult})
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

// resendCompletions checks the completions of the last minute against the store after a failover or
// rollback, and resends those that were lost.
func (g *Pod) resendCompletions(now clock.Reading) {
	byKey := map[string][]step.Event{}
	for _, chunk := range g.commits.completed.chunks {
		for i := range chunk {
			if c := &chunk[i]; now.Mono-c.at <= completionRetention {
				byKey[c.key] = append(byKey[c.key], step.Event{Type: step.EventFinished, RunResult: c.ev})
			}
		}
	}
	g.commits.completed = completionLog{}
	keys := make([]string, 0, len(byKey))
	for k := range byKey {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for page := range slices.Chunk(keys, pageSize) {
		g.tasks.Go(func() { g.findLostCompletions(page, byKey) })
	}
}

// findLostCompletions reads the records of recently completed runs and passes them to the event
// loop, which resends the completions that a record lacks.
func (g *Pod) findLostCompletions(keys []string, byKey map[string][]step.Event) {
	r := dueReader{g: g}
	get := func(ctx context.Context, q storetype.GetQuery) ([]storetype.Record, error) {
		recs, err := g.store.Get(ctx, q)
		if err != nil {
			r.reportError(err)
		}
		return recs, err
	}
	recs, err := untilAnswered(get, g.opts.SessionTTL/2, g.fleet.sessions.Interval())(g.base, storetype.GetQuery{Keys: keys})
	if err != nil {
		return
	}
	all := r.decode(g.base, recs)
	g.inbox.call(func(now clock.Reading) {
		for _, j := range all {
			if j.spec != nil {
				g.addCompletions(j, byKey[j.rec.Key], now)
			}
		}
	})
}
