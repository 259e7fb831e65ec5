package core

import (
	"context"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
)

// errOvertaken means that the generation of a set's record changed during an attempt.
var errOvertaken = errors.New("another pod changed the set")

// A syncAttempt applies a declaration to the store.
//
// The set's record and its jobs cannot be written atomically. An attempt therefore marks the record
// as not done before it writes any job, and marks the record as done at the end. If the attempt is
// interrupted, any pod with the same declaration repeats it. If the attempt is overtaken by a newer
// declaration, it may have overwritten newer jobs. It then starts a new generation, so that the pods
// with the newer declaration apply that declaration again.
type syncAttempt struct {
	*jobSet

	d          *declaration
	progressed func() // restarts the timeout

	generation uint64
	storeEpoch string
	announced  bool
	result     SyncResult
}

func (a *syncAttempt) run(ctx context.Context) error {
	_, env, err := a.s.clientEnv(ctx)
	if err != nil {
		return err
	}
	a.storeEpoch = env.Epoch
	var apply bool
	var rank clock.Micros
	err = records.UpdateSync(ctx, a.s.client, a.name, func(r *records.Sync) (write bool, err error) {
		a.progressed()
		now := a.s.clock.Now().Store
		rank = a.rankIn(r, a.d.hash, now)
		if apply, err = a.decide(ctx, r, rank); err != nil {
			return false, err
		}
		forgotten := r.Ranks[a.d.hash] == 0 // unless the rank is restored, a restart would make the declaration the newest
		if apply {
			r.Begin(a.d.hash, rank, now)
			r.Early = env.Move.Incoming()
		} else if forgotten {
			r.SetRank(a.d.hash, rank)
		}
		announce := r.Current == a.d.hash && !r.Announced && a.s.Session() != ""
		r.Announced = r.Announced || announce
		a.generation = r.Generation
		a.announced = r.Announced
		return apply || forgotten || announce, nil
	})
	if err != nil {
		return err
	}
	a.rank = rank
	a.replaces = ""
	if !apply {
		return nil
	}
	return a.apply(ctx)
}

// decide reports whether the declaration must be applied. If not, it sets the attempt's result.
func (a *syncAttempt) decide(ctx context.Context, r *records.Sync, rank clock.Micros) (apply bool, err error) {
	a.result = SyncResult{}
	switch {
	case r.Current != a.d.hash && rank > r.Ranks[r.Current]:
		return true, nil
	case r.Current != a.d.hash:
		apply, err = a.mayRollBack(ctx, r, rank)
		a.result.Superseded = !apply
		return apply, err
	case !r.Done, a.newEpoch(), r.RepeatAt != 0 && r.RepeatAt <= a.s.clock.Now().Store, a.requested && r.Partial:
		return true, nil
	case a.requested:
		a.result.Jobs, err = a.unchanged(ctx)
		return a.result.Jobs == nil, err
	}
	return false, nil
}

// newEpoch reports whether the store was emptied or rolled back since the last completed check.
func (a *syncAttempt) newEpoch() bool { return a.epoch != "" && a.epoch != a.storeEpoch }

func (a *syncAttempt) putOptions() PutOptions {
	return PutOptions{Source: a.name, Paused: a.d.opts.Paused, Progress: a.d.opts.Progress, Calendars: a.d.opts.Calendars}
}

// unchanged returns the results of a dry run if all declared jobs are already stored. It returns
// nil if a job or a calendar must be written.
func (a *syncAttempt) unchanged(ctx context.Context) ([]PutResult, error) {
	o := a.putOptions()
	for _, c := range o.Calendars {
		if recs, err := a.s.store.Get(ctx, GetQuery{Keys: []string{keyspace.CalendarPrefix + c.Name}}); err != nil || recs[0].Version == 0 {
			return nil, err
		}
	}
	results := make([]PutResult, 0, len(a.d.jobs))
	for len(results) < len(a.d.jobs) {
		page := pageOf(a.d.jobs[len(results):])
		requests := make([]*request, len(page))
		for i := range page {
			requests[i] = o.request(&page[i])
		}
		if err := a.s.requestAll(ctx, requests, true); err != nil {
			return nil, err
		}
		a.progressed()
		for i, req := range requests {
			r := req.result(&page[i])
			if r.Kind != PutSame || r.OldSource != a.name || req.spec.RemovedAt != 0 {
				return nil, nil
			}
			results = append(results, r)
		}
	}
	return results, nil
}

// apply stores the declared jobs, removes the set's other jobs and marks the record as done.
func (a *syncAttempt) apply(ctx context.Context) error {
	a.result = SyncResult{Restored: a.newEpoch(), Jobs: make([]PutResult, 0, len(a.d.jobs))}
	if err := a.put(ctx); err != nil {
		return err
	}
	rejected := slices.ContainsFunc(a.result.Jobs, func(r PutResult) bool { return r.Err != nil })
	if !rejected { // a rejected job may be the replacement for a removed one
		if err := a.remove(ctx); err != nil {
			return err
		}
	}
	return a.ifCurrent(ctx, func(r *records.Sync) bool {
		r.Done = true
		r.At = a.s.clock.Now().Store
		r.Partial = rejected || a.d.opts.KeepRemoved && len(a.result.Removed) > 0
		return true
	})
}

func (a *syncAttempt) put(ctx context.Context) error {
	o := a.putOptions()
	for rest := a.d.jobs; ; o.Calendars = nil {
		page := pageOf(rest)
		for r, err := range a.s.PutAll(ctx, page, o) {
			if err != nil {
				return err
			}
			a.result.Jobs = append(a.result.Jobs, r)
		}
		rest = rest[len(page):]
		if err := a.ifCurrent(ctx, func(*records.Sync) bool { return false }); err != nil || len(rest) == 0 {
			return err
		}
	}
}

// remove deletes or marks the set's jobs that are not declared.
func (a *syncAttempt) remove(ctx context.Context) error {
	for job, err := range a.s.Jobs(ctx, JobQuery{SkipTasks: true}) {
		if err != nil {
			return err
		}
		a.progressed()
		if job.Source != nil && job.Source.Name == a.name && !a.d.has(job.ID) {
			a.result.Removed = append(a.result.Removed, job.ID)
		}
	}
	for page := range slices.Chunk(a.result.Removed, MaxBatch) {
		// The scan may have seen the jobs of a newer declaration. A read of the record could be
		// stale, so only a write proves that there is no such declaration.
		err := a.ifCurrent(ctx, func(*records.Sync) bool { return true })
		switch {
		case err != nil:
		case a.d.opts.KeepRemoved:
			err = a.s.MarkLeft(ctx, a.name, page)
		default:
			_, err = a.s.Prune(ctx, a.name, page)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ifCurrent passes the record to change if the record still has the attempt's generation. It writes
// the record if change returns true. If the generation differs, ifCurrent returns errOvertaken.
func (a *syncAttempt) ifCurrent(ctx context.Context, change func(*records.Sync) bool) error {
	overtaken := false
	err := records.UpdateSync(ctx, a.s.client, a.name, func(r *records.Sync) (bool, error) {
		a.progressed()
		overtaken = r.Generation != a.generation || r.Current != a.d.hash
		if !overtaken {
			return change(r), nil
		}
		r.Generation++
		r.Done = false
		return r.Current != a.d.hash, nil
	})
	if err == nil && overtaken {
		return errOvertaken
	}
	return err
}
