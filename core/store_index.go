package core

import (
	"context"
	"iter"
	"time"
)

// The due index has internal queues in addition to the job queues. No pod prefetches or sweeps
// them. A job queue cannot have such a name.
const (
	// failedQueue lists the failed tasks by the time at which they expire (R29).
	failedQueue = "~failed"

	// waitingQueue lists the jobs that wait in a long line for a slot in a group (R28).
	waitingQueue = "~waiting"

	// incomingQueue lists the jobs, locks and groups that wait for a migration (R33).
	incomingQueue = "~incoming"

	// auditQueue lists the entries of the audit log, newest first (R35).
	auditQueue = "~audit"

	// sealedQueue lists the sealed jobs that were due soon, so that a resumed migration finds them first.
	sealedQueue = "~sealed"
)

// indexPages returns an iterator over the pages of a due-index query for all of n stripes. A zero
// q.From or q.To leaves that end of the range open.
func indexPages(ctx context.Context, store Store, n int, q DueQuery) iter.Seq2[[]Record, error] {
	return func(yield func([]Record, error) bool) {
		q.Stripes = make([]int, n)
		for i := range q.Stripes {
			q.Stripes[i] = i
		}
		if q.From.IsZero() {
			q.From = time.Unix(0, 0).UTC()
		}
		if q.To.IsZero() {
			q.To = maxInstant.time()
		}
		for {
			recs, err := store.Due(ctx, q)
			if err == nil && len(recs) == 0 {
				return
			}
			if err == nil {
				q.From, q.AfterKey = recs[len(recs)-1].Due, recs[len(recs)-1].Key
			}
			if !yield(recs, err) || err != nil {
				return
			}
		}
	}
}

// indexPages is like the function of the same name, for the scheduler's store.
func (s *Scheduler) indexPages(ctx context.Context, q DueQuery) iter.Seq2[[]Record, error] {
	n, err := s.stripeCount(ctx)
	if err != nil {
		return func(yield func([]Record, error) bool) { yield(nil, err) }
	}
	return indexPages(ctx, s.store, n, q)
}

// countIndexed counts the entries that match q, up to limit.
func (s *Scheduler) countIndexed(ctx context.Context, q DueQuery, limit int) (int, error) {
	n := 0
	q.Limit = max(1, min(limit, MaxBatch))
	for page, err := range s.indexPages(ctx, q) {
		if err != nil {
			return 0, err
		}
		if n += len(page); n >= limit {
			return limit, nil
		}
	}
	return n, nil
}

func keysOf(recs []Record) []string {
	keys := make([]string, len(recs))
	for i := range recs {
		keys[i] = recs[i].Key
	}
	return keys
}
