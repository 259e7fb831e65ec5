package report

import (
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

const (
	// maxQueuedBytes limits the memory of the events that wait for the listener. Routine events can use
	// only half of it, so that they leave room for failures.
	maxQueuedBytes = 64 << 20

	// dropReportInterval is the time between the reports of a listener that stays behind.
	dropReportInterval = time.Minute
)

// An eventQueue holds the events that wait for the listener, and counts those for which it has no
// room. It is safe for concurrent use.
type eventQueue struct {
	clock *clock.Clock

	mu     sync.Mutex
	events []*jobtype.Event
	bytes  int

	dropped   int           // events that no EventDropped has reported yet
	firstDrop time.Time     // when the first of those happened
	reportAt  time.Duration // from when the next EventDropped goes ahead of the waiting events

	total    int // all dropped events
	warnedOf int // the total in the latest warning
	warnedAt time.Duration
}

// routine reports whether an event describes work that proceeds as intended.
func routine(e *jobtype.Event) bool { return e.Level() == slog.LevelDebug }

// sizeOf estimates the memory of an event. Err is assumed to be as large as its stored text.
func sizeOf(e *jobtype.Event) int {
	outcome := &e.Outcome
	texts := len(e.Trigger.Job) + len(outcome.Output) + outcome.Attempts.Size() + len(e.Tried.Output)
	texts += 2 * (len(outcome.Error) + len(e.Tried.Error))
	return int(reflect.TypeFor[jobtype.Event]().Size()) + texts
}

// push adds an event, or drops it and returns false if the queue is full.
func (q *eventQueue) push(event *jobtype.Event) bool {
	limit := maxQueuedBytes
	if routine(event) {
		limit /= 2
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes >= limit {
		q.countDropped(event)
		return false
	}
	q.events = append(q.events, event)
	q.bytes += sizeOf(event)
	return true
}

func (q *eventQueue) countDropped(event *jobtype.Event) {
	if q.dropped == 0 {
		q.firstDrop = q.clock.StoreTime().Time()
	}
	if !event.Time.IsZero() && event.Time.Before(q.firstDrop) {
		q.firstDrop = event.Time
	}
	q.dropped++
	q.total++
}

// pop removes the next event, and returns nil if there is none. An EventDropped goes ahead of the
// waiting events, because a slow listener would otherwise learn of the loss hours later.
func (q *eventQueue) pop() *jobtype.Event {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dropped > 0 && (len(q.events) == 0 || q.clock.Now().Mono >= q.reportAt) {
		report := &jobtype.Event{Kind: jobtype.EventDropped, Time: q.firstDrop, Count: q.dropped}
		q.dropped = 0
		q.reportAt = q.clock.Now().Mono + dropReportInterval
		return report
	}
	if len(q.events) == 0 {
		return nil
	}
	event := q.events[0]
	q.events[0] = nil
	q.events = q.events[1:]
	q.bytes -= sizeOf(event)
	return event
}

// length returns the number of events that pop can return.
func (q *eventQueue) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.events) + min(q.dropped, 1)
}

// drop drops the waiting events that match.
func (q *eventQueue) drop(matches func(*jobtype.Event) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.events = slices.DeleteFunc(q.events, func(event *jobtype.Event) bool {
		if !matches(event) {
			return false
		}
		q.bytes -= sizeOf(event)
		q.countDropped(event)
		return true
	})
}

// warningDue returns the number of all dropped events if it has grown, and if the last warning is at
// least the given time ago. Otherwise it returns 0.
func (q *eventQueue) warningDue(after time.Duration) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := q.clock.Now().Mono
	if q.total == q.warnedOf || q.warnedOf > 0 && now-q.warnedAt < after {
		return 0
	}
	q.warnedOf = q.total
	q.warnedAt = now
	return q.total
}
