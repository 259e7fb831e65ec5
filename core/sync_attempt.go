package core

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// errOvertaken means that the generation of a set's record changed during an attempt.
var errOvertaken = errors.New("another pod changed the set")

// A syncAttempt applies a declaration to the store.
//
// The set's record and its jobs cannot be written atomically. An attempt therefore marks the record
// as not done before it writes any job, and marks the record as done at the end. If the attempt is
// interrupted, any pod with the same declaration repeats it. If the attempt is overtaken by a newer
// declaration, it may have overwritten newer jobs. It then starts a new generation, so that the
// pods with the newer declaration apply that declaration again.
type syncAttempt struct {
	*jobSet

	declaration *declaration
	progressed  func() // restarts the timeout

	record     records.Sync // as of the start
	generation uint64
	storeEpoch string
	announced  bool
	deferred   bool // a later attempt has to finish this one
	result     SyncResult
}

func (a *syncAttempt) run(ctx context.Context) error {
	_, env, err := a.scheduler.requests.Env(ctx)
	if err != nil {
		return err
	}
	a.storeEpoch = env.Epoch

	var apply bool
	var rank clock.Micros
	var rejected errorList
	err = records.UpdateSync(ctx, a.scheduler.client, a.name, func(record *records.Sync) (write bool, err error) {
		a.progressed()
		now := a.scheduler.clock.Now().Store
		rank = a.rankIn(record, a.declaration.hash, now)
		apply, err = a.decide(ctx, record, rank)
		if err != nil {
			return false, err
		}
		rejected = errorList{}
		if apply && !a.newEpoch() { // after a loss of data, some jobs are better than none
			if rejected, err = a.rejections(ctx); err != nil {
				return false, err
			}
			apply = rejected.err() == nil
		}
		// Unless a forgotten rank is restored, a restart would make the declaration the newest.
		forgotten := record.Ranks[a.declaration.hash] == 0
		if apply {
			record.Begin(a.declaration.hash, a.declaration.release, rank, now)
			record.Early = env.Move.Incoming()
		} else if forgotten {
			record.SetRank(a.declaration.hash, rank)
		}
		announce := record.Current == a.declaration.hash && !record.Announced && a.scheduler.Session() != ""
		record.Announced = record.Announced || announce
		a.generation = record.Generation
		a.record = *record
		a.announced = record.Announced
		return apply || forgotten || announce, nil
	})
	if err != nil {
		return err
	}

	a.foreign.Store(!apply && a.record.MayHaveJobsOfOthers(a.declaration.hash, a.declaration.release))
	if !apply && !a.deferred {
		a.awaited.Store(nil)
	}
	a.rank = rank
	a.replaces = ""
	if !apply {
		return rejected.err()
	}
	return a.apply(ctx)
}

// decide reports whether the declaration must be applied. If not, it sets the attempt's result.
func (a *syncAttempt) decide(ctx context.Context, record *records.Sync, rank clock.Micros) (apply bool, err error) {
	a.result = SyncResult{}
	a.deferred = false
	switch {
	case record.Current != a.declaration.hash && rank > record.Ranks[record.Current]:
		return true, nil
	case record.Current != a.declaration.hash:
		apply, err = a.mayRollBack(ctx, record, rank)
		a.result.Superseded = !apply
		return apply, err
	case a.newEpoch():
		return true, nil
	case !record.Done:
		a.deferred, err = a.stillAwaitsRuns(ctx, record)
		return !a.deferred, err
	case record.RepeatAt != 0 && record.RepeatAt <= a.scheduler.clock.Now().Store:
		return true, nil
	case a.requested && record.Partial:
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
	opts := &a.declaration.opts
	return PutOptions{Source: a.name, Paused: opts.Paused, Progress: opts.Progress, Calendars: opts.Calendars}
}

// rejections makes a dry run, and returns the errors of the jobs that the store would reject.
func (a *syncAttempt) rejections(ctx context.Context) (errorList, error) {
	var rejected errorList
	o := a.putOptions()
	o.DryRun = true
	for r, err := range a.scheduler.PutAll(ctx, a.declaration.jobs, o) {
		if err != nil {
			return rejected, err
		}
		a.progressed()
		if r.Err != nil {
			rejected.add(r.Err)
		}
	}
	return rejected, nil
}

// unchanged returns the results of a dry run if all declared jobs are already stored. It returns
// nil if a job or a calendar must be written.
func (a *syncAttempt) unchanged(ctx context.Context) ([]PutResult, error) {
	o := a.putOptions()
	for _, c := range o.Calendars {
		recs, err := a.scheduler.store.Get(ctx, GetQuery{Keys: []string{keyspace.CalendarPrefix + c.Name}})
		if err != nil || recs[0].Version == 0 {
			return nil, err
		}
	}

	results := make([]PutResult, 0, len(a.declaration.jobs))
	for len(results) < len(a.declaration.jobs) {
		page := pageOf(a.declaration.jobs[len(results):])
		requests := make([]*request.Request, len(page))
		for i := range page {
			requests[i] = o.request(&page[i])
			a.scheduler.noteQueue(page[i].internal())
		}
		if err := a.scheduler.requests.DoAll(ctx, requests, true); err != nil {
			return nil, err
		}
		a.progressed()
		for i, req := range requests {
			r := putResultOf(req, &page[i])
			if r.Kind != PutSame || !jobsource.Matches(r.OldSource, a.name) || req.Spec.RemovedAt != 0 {
				return nil, nil
			}
			results = append(results, r)
		}
	}
	return results, nil
}

// apply stores the declared jobs, removes the set's other jobs and marks the record as done.
func (a *syncAttempt) apply(ctx context.Context) error {
	a.result = SyncResult{Restored: a.newEpoch(), Jobs: make([]PutResult, 0, len(a.declaration.jobs))}
	mayRemove, err := a.mayRemove(ctx)
	if err != nil {
		return err
	}
	postponed, err := a.rename(ctx, mayRemove)
	if err != nil {
		return err
	}
	if err := a.put(ctx, slices.Collect(maps.Keys(postponed))); err != nil {
		return err
	}
	a.deferred = len(postponed) > 0
	formerIDs := slices.Collect(maps.Values(postponed))
	rejected := slices.ContainsFunc(a.result.Jobs, func(r PutResult) bool { return r.Err != nil })
	if !rejected { // a rejected job may be the replacement for a removed one
		if err := a.remove(ctx, mayRemove, formerIDs); err != nil {
			return err
		}
	}
	var awaited *awaitedRename
	if mayRemove && len(formerIDs) > 0 {
		awaited = &awaitedRename{generation: a.generation, formerIDs: formerIDs}
	}
	a.awaited.Store(awaited)
	if a.deferred {
		return nil
	}
	return a.ifCurrent(ctx, func(record *records.Sync) bool {
		record.Done = true
		record.Mixed = record.Mixed && (record.RepeatAt != 0 || rejected)
		record.At = a.scheduler.clock.Now().Store
		keptRemoved := a.declaration.opts.KeepRemoved && len(a.result.Removed) > 0
		record.Partial = rejected || keptRemoved
		record.Renamed = a.declaration.opts.Renamed
		record.Inherited = nil
		maps.DeleteFunc(record.Pauses, func(id string, _ Paused) bool { return a.declaration.job(id) != nil })
		return true
	})
}

// put stores the declared jobs, except that it makes only a dry run for the postponed IDs.
func (a *syncAttempt) put(ctx context.Context, postponed []string) error {
	rest := slices.DeleteFunc(slices.Clone(a.declaration.jobs), func(j Job) bool { return slices.Contains(postponed, j.ID) })
	o := a.putOptions()
	o.Paused = map[string]Paused{}
	maps.Copy(o.Paused, a.record.Pauses)
	maps.Copy(o.Paused, a.declaration.opts.Paused)
	if err := a.putPages(ctx, rest, o); err != nil || len(postponed) == 0 {
		return err
	}

	o.DryRun = true
	err := a.putPages(ctx, format.ConvertAll(postponed, func(id string) Job { return *a.declaration.job(id) }), o)
	slices.SortFunc(a.result.Jobs, func(a, b PutResult) int { return cmp.Compare(a.Job.ID, b.Job.ID) })
	return err
}

func (a *syncAttempt) putPages(ctx context.Context, rest []Job, o PutOptions) error {
	for {
		page := pageOf(rest)
		for r, err := range a.scheduler.PutAll(ctx, page, o) {
			if err != nil {
				return err
			}
			a.result.Jobs = append(a.result.Jobs, r)
		}
		rest = rest[len(page):]
		o.Calendars = nil // the first page has created them

		// A newer declaration may have overtaken this one while the page was written.
		changeNothing := func(*records.Sync) bool { return false }
		if err := a.ifCurrent(ctx, changeNothing); err != nil {
			return err
		}
		if len(rest) == 0 {
			return nil
		}
	}
}

// ifCurrent passes the record to change if the record still has the attempt's generation. It writes
// the record if change returns true. If the generation differs, ifCurrent returns errOvertaken.
func (a *syncAttempt) ifCurrent(ctx context.Context, change func(*records.Sync) bool) error {
	overtaken := false
	err := records.UpdateSync(ctx, a.scheduler.client, a.name, func(record *records.Sync) (bool, error) {
		a.progressed()
		overtaken = record.Generation != a.generation || record.Current != a.declaration.hash
		if !overtaken {
			return change(record), nil
		}
		record.Generation++
		record.Done = false
		return record.Current != a.declaration.hash, nil
	})
	if err == nil && overtaken {
		return errOvertaken
	}
	return err
}
