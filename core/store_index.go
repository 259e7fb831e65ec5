package core

import (
	"context"
	"iter"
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
