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

// resendCompletions checks the completions of the last minute against the store after a failover or
// rollback, and resends those that were lost.
func (pod *Pod) resendCompletions(now clock.Reading) {
	byKey := map[string][]step.Event{}
	for _, chunk := range pod.commits.completed.chunks {
		for i := range chunk {
			if c := &chunk[i]; now.Mono-c.at <= completionRetention {
				byKey[c.key] = append(byKey[c.key], step.Event{Type: step.EventFinished, RunResult: c.result})
			}
		}
	}
	pod.commits.completed = completionLog{}

	keys := make([]string, 0, len(byKey))
	for k := range byKey {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for page := range slices.Chunk(keys, pageSize) {
		pod.tasks.Go(func() { pod.findLostCompletions(page, byKey) })
	}
}

// findLostCompletions reads the records of recently completed runs and passes them to the event
// loop, which resends the completions that a record lacks.
func (pod *Pod) findLostCompletions(keys []string, byKey map[string][]step.Event) {
	r := dueReader{pod: pod}
	get := func(ctx context.Context, q storetype.GetQuery) ([]storetype.Record, error) {
		recs, err := pod.store.Get(ctx, q)
		if err != nil {
			r.reportError(err)
		}
		return recs, err
	}
	recs, err := untilAnswered(get, pod.opts.SessionTTL/2, pod.fleet.sessions.Interval())(pod.base, storetype.GetQuery{Keys: keys})
	if err != nil {
		return
	}

	all := r.decode(pod.base, recs)
	pod.inbox.call(func(now clock.Reading) {
		for _, job := range all {
			if job.spec != nil {
				pod.addCompletions(job, byKey[job.rec.Key], now)
			}
		}
	})
}

// addCompletions queues the completions whose runs the record still lists as active.
func (pod *Pod) addCompletions(read *heldJob, events []step.Event, now clock.Reading) {
	events = slices.DeleteFunc(slices.Clone(events), func(event step.Event) bool { return read.state.ByClaim(event.Claim) == nil })
	if len(events) == 0 {
		return
	}
	job := pod.jobs.byKey[read.rec.Key]
	if job == nil {
		job = read
		pod.jobs.hold(job)
	}
	job.events = append(job.events, events...)
	if !job.awaitsStore() {
		pod.requeue(job, now)
	}
}
