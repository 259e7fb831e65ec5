package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	copyInterval  = 10 * time.Second
	outcomeMemory = 16 << 20        // weight of the outcomes that wait for the archive
	eventDelay    = 5 * time.Second // between the end of a run and its event, if the store is slow
)

var (
	errOutcomesFull  = errors.New("too many outcomes are waiting for the archive")
	errEventsDropped = errors.New("the pod has dropped events, because its event listener is too slow")
)

// An outcomeQueue holds the outcomes that the archive has not accepted yet.
type outcomeQueue struct {
	flushNow chan struct{}

	mu      sync.Mutex
	records []record // in the order of arrival, including those that are being uploaded
	weight  int64
	gap     outcomeGap

	// listening is the time of the event that the program's own listener is handling, or zero. Later
	// outcomes wait behind that event.
	listening time.Time
}

func (w *Writer) addOutcome(o *core.Outcome) {
	r, err := recordOf(o)
	q := &w.outcomes
	q.mu.Lock()
	if err == nil && q.weight+r.weight() > outcomeMemory {
		err = errOutcomesFull
	}
	if err == nil {
		q.records = append(q.records, r)
		q.weight += r.weight()
	} else {
		q.gap.add(outcomeGap{From: o.Ended, To: o.Ended, Count: 1})
	}
	if q.weight >= batchSize {
		signal(q.flushNow)
	}
	q.mu.Unlock()
	if err != nil {
		w.health.noteDropped(0, err)
	}
}

// addDroppedEvents records a gap for the events that the pod has dropped because its listener was too
// slow. Any of them can have been an outcome.
func (w *Writer) addDroppedEvents(ev *core.Event) {
	q := &w.outcomes
	q.mu.Lock()
	q.gap.add(outcomeGap{From: ev.Time.Add(-eventDelay), To: time.Now().Add(eventDelay), Count: ev.Count})
	q.mu.Unlock()
	w.health.noteDropped(0, errEventsDropped)
}

func (q *outcomeQueue) setListening(t time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.listening = t
}

// waiting reports whether any outcome or gap may not have been stored.
func (q *outcomeQueue) waiting() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.records) > 0 || q.gap.Count > 0 || !q.listening.IsZero()
}

// storedUntil returns a time before which all outcomes of this pod are in the archive.
func (q *outcomeQueue) storedUntil(now time.Time) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	until := explain.Earliest(explain.Earliest(now, q.listening), q.gap.From)
	if len(q.records) > 0 {
		until = explain.Earliest(until, q.records[0].Time)
	}
	return until.Add(-eventDelay)
}

// removeFirst removes n stored outcomes.
func (q *outcomeQueue) removeFirst(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range n {
		q.weight -= q.records[i].weight()
	}
	clear(q.records[:n])
	q.records = q.records[n:]
}

// uploadOutcomes uploads batches of outcomes until last is closed and all outcomes are stored.
func (w *Writer) uploadOutcomes(ctx context.Context, last <-chan struct{}) {
	for final := false; !final; {
		select {
		case <-last:
			final = true
		case <-w.outcomes.flushNow:
		case <-time.After(flushInterval):
		}
		for attempt := 0; w.flushOutcomes(ctx) != nil; attempt++ {
			if !ctxtime.Sleep(ctx, ctxtime.Delay(time.Second, maxBackoff, attempt)) {
				return
			}
		}
	}
}

func (w *Writer) flushOutcomes(ctx context.Context) error {
	q := &w.outcomes
	q.mu.Lock()
	records := q.records
	q.mu.Unlock()
	for o, n := range w.archive.encodeBatches(outcomesFolder, records, min(batchSize, w.limits.outcomeWeight()), func(*batch) {}) {
		if err := w.put(ctx, o); err != nil {
			return err
		}
		q.removeFirst(n)
	}
	select {
	case <-q.flushNow: // the signal was about the outcomes that are now stored
	default:
	}
	return w.flushGap(ctx)
}

func (w *Writer) flushGap(ctx context.Context) error {
	q := &w.outcomes
	q.mu.Lock()
	gap := q.gap
	q.mu.Unlock()
	if gap.Count == 0 {
		return nil
	}
	if err := w.archive.putGap(ctx, rand.Text(), gap); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.gap.Count -= gap.Count
	if q.gap.Count == 0 {
		q.gap = outcomeGap{}
	}
	return nil
}

// putGap stores a gap. Readers count gaps with the same ID once.
func (a *Archive) putGap(ctx context.Context, id string, gap outcomeGap) error {
	data, err := json.Marshal(gap)
	if err != nil {
		return err
	}
	return a.putRecords(ctx, gapsFolder, []record{{Entry: Entry{id, gap.To, data}}})
}

// copyIncidents archives the outcomes that clients record, such as a requested skip. A client
// need not have an archive, but those outcomes appear in the incident log without a session.
func (w *Writer) copyIncidents(ctx context.Context, s *core.Scheduler) {
	const overlap = 5 * time.Second // covers slow writes and stale reads
	var since time.Time
	seen := map[string]time.Time{}
	poll := func(ctx context.Context, timeout time.Duration) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		now, err := s.Now(ctx)
		if err != nil {
			return // the pod reports an unreachable store
		}
		since = cmp.Or(since, now.Add(-time.Hour))
		for o, err := range s.Outcomes(ctx, core.OutcomeQuery{Since: since}) {
			if err != nil {
				return
			}
			if id := o.Trigger.String(); o.Session == "" && !seen[id].Equal(o.Ended) {
				seen[id] = o.Ended
				w.addOutcome(&o)
			}
		}
		since = now.Add(-overlap)
		maps.DeleteFunc(seen, func(_ string, ended time.Time) bool { return ended.Before(since) })
	}
	for ctxtime.Sleep(ctx, copyInterval) {
		poll(ctx, time.Minute)
	}
	poll(context.WithoutCancel(ctx), time.Second)
}
