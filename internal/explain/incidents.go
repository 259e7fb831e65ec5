package explain

import (
	"context"
	"errors"
	"iter"

	"github.com/belfry-io/belfry/core"
)

// Outcomes is like [core.Scheduler.Outcomes], but it omits the incidents that no longer apply. See
// [Reconcile].
func Outcomes(ctx context.Context, s *core.Scheduler, q core.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	if q.Job != "" {
		return s.Outcomes(ctx, q)
	}
	limit := q.Limit
	q.Limit = 0
	return func(yield func(core.Outcome, error) bool) {
		jobs := reconciler{scheduler: s, known: map[string]*core.JobStatus{}}
		n := 0
		for o, err := range s.Outcomes(ctx, q) {
			applies := true
			if err == nil {
				applies, err = jobs.reconcile(ctx, &o)
			}
			if err == nil && !applies {
				continue
			}
			n++
			if !yield(o, err) || err != nil || n == limit {
				return
			}
		}
	}
}

// Reconcile compares the incident o with the status of its job j, and reports whether the incident
// still applies. The incident log is immutable, so it keeps a skip that was undone, and a run that
// was marked lost before its pod reported the result. If only a part of a skip was undone, Reconcile
// removes that part from o.
func Reconcile(j *core.JobStatus, o *core.Outcome) bool {
	switch {
	case j.Problem != "":
		return true
	case skippedAhead(o):
		return trimSkip(j, o)
	case o.Kind == core.Lost:
		return !resultArrived(j, o)
	}
	return true
}

// maxKnownJobs bounds the memory of a reconciler, because a status includes the job's output.
const maxKnownJobs = 64

// A reconciler reads the jobs that [Reconcile] needs for one listing.
type reconciler struct {
	scheduler *core.Scheduler
	known     map[string]*core.JobStatus // nil for a job that is not in this store
}

func (r *reconciler) reconcile(ctx context.Context, o *core.Outcome) (bool, error) {
	canChange := skippedAhead(o) || o.Kind == core.Lost
	if !canChange {
		return true, nil
	}
	j, err := r.job(ctx, o.Job)
	if err != nil {
		return false, err
	}
	return j == nil || Reconcile(j, o), nil
}

// job returns the status of a job, or nil if the job was deleted or has moved to another store.
func (r *reconciler) job(ctx context.Context, id string) (*core.JobStatus, error) {
	if j, ok := r.known[id]; ok {
		return j, nil
	}
	if len(r.known) >= maxKnownJobs {
		clear(r.known)
	}
	j, err := r.scheduler.Job(ctx, id)
	switch {
	case errors.Is(err, core.ErrNotFound), errors.Is(err, core.ErrMigrated):
		r.known[id] = nil
	case err != nil:
		return nil, err
	default:
		r.known[id] = &j
	}
	return r.known[id], nil
}

// resultArrived reports whether j proves that a late result has replaced the lost outcome o. Without
// proof it returns false, because hiding a lost run is worse than showing one that has a result.
func resultArrived(j *core.JobStatus, o *core.Outcome) bool {
	var lostInHistory uint64
	statusIsNewer := false
	for i := range j.Recent {
		r := &j.Recent[i]
		if r.Job != j.ID { // a run that RunWith created
			continue
		}
		// A run that started after the loss belongs to a later job with the same ID.
		sameRun := r.Fire.Equal(o.Fire) && r.Attempt == o.Attempt && !r.Started.After(o.Ended)
		if sameRun {
			return r.Kind != core.Lost
		}
		if r.Kind == core.Lost {
			lostInHistory++
		}
		statusIsNewer = statusIsNewer || r.Ended.After(o.Ended)
	}

	// The run has left the history, but the job's counters were corrected too. They start again when
	// a job is recreated, so they are known to cover only the time since the current definition.
	countersCoverRun := statusIsNewer && !j.Defined.IsZero() && j.Defined.Before(o.Ended)
	return countersCoverRun && j.Counts.Lost == lostInHistory
}
