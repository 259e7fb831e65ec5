package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Put creates the jobs, or updates their definitions if they already exist. Put does not modify a
// job whose definition is unchanged, so every pod can safely call Put at startup.
//
// An update keeps the job's active runs and counters, and a paused job stays paused. A new schedule
// takes effect immediately. Rescheduling a one-off job (see [At]) cancels its retries, but lets a
// running attempt finish.
//
// If you create or reschedule a one-off job with a fire time in the past, the result depends on the
// age of that fire time:
//
//   - Up to a minute old: the job runs immediately.
//   - Older, but within [jobtype.Job.Retention] (a week by default): Put rejects the job.
//   - Beyond the retention, for an existing job: Put rejects the change.
//   - Beyond the retention, for a new job: Put stores nothing and emits [EventSkipped]. The job may
//     have already run and then expired from the store.
//
// Each job is written independently. Put returns one joined error that names the first 100 jobs
// that failed and counts the others. An invalid definition causes a [*FieldError], which wraps
// [ErrInvalid]. If s has handlers, Put returns [ErrConflict] beside a pod older than version 0.6.0.
func (s *Scheduler) Put(ctx context.Context, jobs ...Job) error {
	var errs errorList
	valid := make([]*Job, 0, len(jobs))
	for i := range jobs {
		if err := jobs[i].internal().ValidateStored(); err != nil {
			errs.add(fmt.Errorf("put job %q: %w", jobs[i].ID, err))
			continue
		}
		valid = append(valid, &jobs[i])
		s.noteQueue(jobs[i].internal())
	}

	room := make([]request.Request, min(len(valid), request.PutPage)) // requests are large, so all pages reuse this slice
	for page := range slices.Chunk(valid, request.PutPage) {
		requests := make([]*request.Request, len(page))
		for i, j := range page {
			room[i] = *request.NewPut(j.internal())
			requests[i] = &room[i]
		}
		errs.add(s.putPage(ctx, requests)...)
	}
	return errs.err()
}

// reportExpiredOneOff emits EventSkipped if a one-off job was not stored because its time is older
// than the retention period for finished one-off jobs.
func (s *Scheduler) reportExpiredOneOff(req *request.Request) {
	at := req.Effects.Past.Time()
	if at.IsZero() {
		return
	}
	trigger := Trigger{Job: req.Id, Fire: at}
	outcome := Outcome{
		Trigger: trigger,
		Kind:    SkippedMisfire,
		Count:   1,
		Reason:  "the one-off time is older than the job's retention (a week by default), so the job is treated as done and not stored",
	}
	s.requests.Notify(Event{Kind: EventSkipped, Time: s.clock.Now().Store.Time(), Trigger: trigger, Outcome: outcome})
}

// putPage puts jobs in one batch.
func (s *Scheduler) putPage(ctx context.Context, requests []*request.Request) []error {
	if err := s.requests.DoAll(ctx, requests, false); err != nil {
		return []error{fmt.Errorf("put jobs: %w", err)}
	}
	var errs []error
	for _, req := range requests {
		if req.Err != nil {
			errs = append(errs, req.Err)
			continue
		}
		s.reportExpiredOneOff(req)
	}
	return errs
}

// Create is like [Scheduler.Put] for a single new job. It returns [ErrExists] if a job with the
// same ID already exists.
func (s *Scheduler) Create(ctx context.Context, job Job) error {
	if err := job.Validate(); err != nil {
		return fmt.Errorf("create job %q: %w", job.ID, err)
	}
	s.noteQueue(job.internal())
	return s.requests.Do(ctx, request.New("create", job.ID, step.Event{Type: step.EventPut, Job: job.internal(), Create: true}))
}

// Edit updates a job with an optimistic read-modify-write. It reads the job, passes the job to the
// change function, and writes the result. If the job was modified concurrently, Edit starts over,
// so the function may be called several times.
//
// The change function must not modify the job's ID. If the function returns an error, Edit writes
// nothing and returns that error. Edit returns [ErrNotFound] if the job does not exist.
func (s *Scheduler) Edit(ctx context.Context, id string, change func(*Job) error) error {
	req := request.NewForJob("edit", id, func(spec *jobdef.Spec, _ *step.State) (step.Event, error) {
		j := publicJob(&spec.Job)
		j.Labels = maps.Clone(j.Labels)
		if err := change(&j); err != nil {
			return step.Event{}, err
		}
		if j.ID != spec.ID {
			return step.Event{}, &FieldError{
				Field:   "id",
				Problem: "a job's ID cannot be changed by an edit",
				Remedy:  "create another job and delete this one",
			}
		}
		return step.Event{Type: step.EventPut, Job: j.internal(), Source: step.SourceOf(spec)}, j.Validate()
	})
	req.Makes = step.EventPut
	return s.requests.Do(ctx, req)
}

// Delete deletes a job. The job's waiting triggers are cancelled. Running handlers continue, and
// their outcomes are still recorded. Runs created by [Scheduler.RunWith] are separate jobs, and
// Delete does not affect them.
//
// Delete returns [ErrNotFound] if the job does not exist. To delete many jobs,
// [Scheduler.DeleteAll] is faster.
func (s *Scheduler) Delete(ctx context.Context, id string) error {
	return s.requests.Do(ctx, request.New("delete", id, step.Event{Type: step.EventDelete}))
}

// Pause stops the job's schedule until the given time. If that time is zero, the job is paused
// indefinitely. The schedule does not fire during the pause, but running handlers and pending
// retries continue.
//
// Pause can extend an existing pause. If the reason argument is empty, the existing reason is kept.
//
// Pause does nothing if the existing pause ends later than the given time. To shorten a pause, call
// [Scheduler.Resume] and pause the job again.
//
// Pause returns [ErrNotFound] if the job does not exist. It returns [ErrInvalid] for a task that has
// started and not finished, because the pause would not stop that task.
func (s *Scheduler) Pause(ctx context.Context, id, reason string, until time.Time) error {
	if err := checkReason(reason); err != nil {
		return fmt.Errorf("pause job %q: %w", id, err)
	}
	if !until.IsZero() && !until.After(s.clock.Now().Store.Time()) {
		return fmt.Errorf("pause job %q: %w", id, validate.ErrInThePast("until", until))
	}
	if err := validate.StorableTime("until", until); err != nil {
		return fmt.Errorf("pause job %q: %w", id, err)
	}
	event := step.Event{Type: step.EventPause, Reason: reason, Until: clock.FromTime(until)}
	if strings.Contains(id, keyspace.TaskMark) {
		return s.pauseTask(ctx, id, event)
	}
	return s.requests.Do(ctx, request.New("pause", id, event))
}

func checkReason(reason string) error {
	if len(reason) <= validate.MaxReason {
		return nil
	}
	return &FieldError{
		Field:   "reason",
		Problem: fmt.Sprintf("the text has %d bytes", len(reason)),
		Remedy:  fmt.Sprintf("use at most %d", validate.MaxReason),
	}
}

// Resume ends a job's pause. The schedule continues with the first fire time after the current
// time. Resume returns [ErrNotFound] if the job does not exist.
func (s *Scheduler) Resume(ctx context.Context, id string) error {
	return s.requests.Do(ctx, request.New("resume", id, step.Event{Type: step.EventResume}))
}

// Skip skips one or more of the job's scheduled runs. It returns an outcome that describes the
// skipped fire times. The until argument selects the runs:
//
//   - If the argument is the zero time, only the next scheduled run is skipped. That run may be one
//     that is already queued or overdue.
//   - Otherwise, every fire time up to and including the given time is skipped. Repeating the call
//     with the same time has no further effect.
//
// To cancel a skip, call [Scheduler.Unskip] or change the schedule. Pausing the job or changing its
// calendars does not cancel a skip.
//
// During a run of a job with an [AfterCompletion] schedule, the next fire time is unknown. Skip then
// needs a time, and returns an empty outcome.
//
// Skip returns [ErrNotFound] if the job does not exist. It returns [ErrInvalid] if the job is
// paused or has no fire time to skip.
func (s *Scheduler) Skip(ctx context.Context, id, reason string, until time.Time) (Outcome, error) {
	if err := cmp.Or(checkReason(reason), validate.StorableTime("until", until)); err != nil {
		return Outcome{}, fmt.Errorf("skip job %q: %w", id, err)
	}
	req := request.New("skip", id, step.Event{Type: step.EventSkip, Reason: reason, Until: clock.FromTime(until)})
	if err := s.requests.Do(ctx, req); err != nil {
		return Outcome{}, err
	}

	var all Outcome
	for i := range req.Effects.Ended {
		e := &req.Effects.Ended[i]
		o := step.OutcomeOf(req.Spec, e, step.NoPod).Outcome
		switch {
		case !o.OnRequest(): // the same state transition can record other outcomes too
		case all.Count == 0:
			all = o
		default:
			all.Through = max(e.Through, e.Run.Fire).Time()
			all.Count += o.Count
		}
	}
	return all, nil
}

// Unskip undoes earlier calls to [Scheduler.Skip] and returns the skip requests that it cancelled.
//
// Unskip restores each skipped fire time that is still in the future. The job will run at those
// times, and their "skipped" outcomes are removed from the job's history and counters.
//
// Unskip returns [ErrNotFound] if the job does not exist.
func (s *Scheduler) Unskip(ctx context.Context, id string) ([]jobtype.Skip, error) {
	var cancelled []jobtype.Skip
	req := request.NewForJob("unskip", id, func(spec *jobdef.Spec, state *step.State) (step.Event, error) {
		cancelled = step.ProgressOf(spec, state, s.clock.Now().Store).Skips
		return step.Event{Type: step.EventUnskip}, nil
	})
	if err := s.requests.Do(ctx, req); err != nil {
		return nil, err
	}
	return cancelled, nil
}

// RunNow triggers a run of the job immediately, even if the job is paused. It returns the new
// trigger without waiting for the run. If the job already has an active run, the new run waits for
// the active run to end, unless the job allows overlapping runs.
//
// RunNow returns [ErrNotFound] if the job does not exist, and [ErrInvalid] if the job already has
// 64 active runs or has a required parameter without a default.
func (s *Scheduler) RunNow(ctx context.Context, id string) (Trigger, error) {
	return s.RunWithParams(ctx, id, nil)
}

// Backfill runs the job once for each fire time in the half-open range [from, to). It returns the
// number of fire times in the range.
//
// The oldest fire time runs first. The runs execute one at a time, unless the job allows
// overlapping runs. Each run gets a new trigger. The fire time that the run is backfilling is in
// [Run.Nominal].
//
// Backfill returns [ErrNotFound] if the job does not exist. It returns [ErrInvalid] if the range
// contains more than a million fire times, if the job already has eight backfills in progress, or if
// it has an [AfterCompletion] schedule.
func (s *Scheduler) Backfill(ctx context.Context, id string, from, to time.Time) (int, error) {
	n := 0
	req := request.NewForJob("backfill", id, func(spec *jobdef.Spec, _ *step.State) (step.Event, error) {
		n = spec.CountFires(spec.FirstFrom(clock.FromTime(from)), clock.FromTime(to))
		if n > jobdef.MaxBackfillFires {
			return step.Event{}, &FieldError{
				Field:   "to",
				Problem: fmt.Sprintf("the range contains more than %d fire times", jobdef.MaxBackfillFires),
				Remedy:  "use a shorter range",
			}
		}
		return step.Event{Type: step.EventBackfill, From: clock.FromTime(from), To: clock.FromTime(to)}, nil
	})
	if !from.Before(to) || from.IsZero() {
		return 0, fmt.Errorf("backfill job %q: %w", id, &FieldError{
			Field:   "to",
			Problem: "the range is empty",
			Remedy:  "use an end time after the start time",
		})
	}
	if err := s.requests.Do(ctx, req); err != nil {
		return 0, err
	}
	return n, nil
}

// EndBackfills stops all of the job's backfills and returns the unfinished time range of each one.
// Runs that the backfills have already created continue; use [Scheduler.Cancel] to stop those runs.
// EndBackfills returns [ErrNotFound] if the job does not exist.
func (s *Scheduler) EndBackfills(ctx context.Context, id string) ([]jobtype.Fill, error) {
	req := request.New("end the backfills of", id, step.Event{Type: step.EventEndBackfills})
	if err := s.requests.Do(ctx, req); err != nil {
		return nil, err
	}
	return req.Backfills, nil
}

// Cancel cancels the active run for trigger t. If t is the first of [JobStatus.IrregularFailures], Cancel
// dismisses all of them instead. It returns [ErrNotFound] if t is neither.
//
// A waiting run is cancelled immediately. If the run has started, the handler's context is
// cancelled with the cause [ErrCancelled]. The run's outcome is [Cancelled], unless the handler
// succeeds anyway.
//
// The pod that is running the handler is usually notified at once. If the notification is lost, the
// pod detects the cancellation later. That delay is at most half of the pod's session TTL.
//
// If [jobtype.Job.EveryPod] is set, the job has a separate run on each pod. [JobStatus.Pending] lists those
// runs. Call Cancel once for each run.
func (s *Scheduler) Cancel(ctx context.Context, t Trigger, reason string) error {
	reason = cmp.Or(reason, "cancelled")
	if err := checkReason(reason); err != nil {
		return fmt.Errorf("cancel %s: %w", t, err)
	}
	return s.requests.Do(ctx, request.New("cancel", t.Job, step.Event{Type: step.EventCancel, Fire: clock.FromTime(t.Fire), Reason: reason}))
}

// deletePage is the maximum number of jobs deleted in one batch.
const deletePage = 500

// DeleteAll is like [Scheduler.Delete], but deletes many jobs in batches. It returns a map from
// each deleted job's ID to the number of handlers still running for that job. If some jobs cannot
// be deleted, DeleteAll combines the first 100 errors with [errors.Join] and counts the others.
func (s *Scheduler) DeleteAll(ctx context.Context, ids ...string) (map[string]int, error) {
	deleted := make(map[string]int, min(len(ids), deletePage))
	var errs errorList
	for page := range slices.Chunk(ids, deletePage) {
		requests := format.ConvertAll(page, func(id string) *request.Request { return request.New("delete", id, step.Event{Type: step.EventDelete}) })
		if err := s.requests.DoAll(ctx, requests, false); err != nil {
			errs.add(fmt.Errorf("delete jobs: %w", err))
			break
		}
		for _, req := range requests {
			// ErrNotFound after a lost response means that the batch deleted the job.
			deletedByBatch := req.Lost != nil && errors.Is(req.Err, ErrNotFound)
			if req.Err != nil && !deletedByBatch {
				errs.add(req.Err)
				continue
			}
			deleted[req.Id] = req.Next.RunningHandlers(s.clock.Now().Store)
		}
	}
	return deleted, errs.err()
}
