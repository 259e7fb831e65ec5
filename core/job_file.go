package core

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
)

// PutOptions configures [Scheduler.PutAll].
type PutOptions struct {
	// Source is the name of the file that defines the jobs, or the absolute path of a file without a
	// name. It is optional. It is saved in each job's [JobStatus.Source], so that other files cannot
	// replace the job and a later import can detect which jobs were removed from the file.
	Source string

	// TakeFrom lists other sources whose jobs may be replaced, because the caller knows that those
	// sources no longer declare them.
	TakeFrom []string

	// Paused specifies which jobs to pause. It maps each job ID to the details of the pause. The
	// jobs can be new or already stored. A job that is already paused keeps its existing pause.
	Paused map[string]Paused

	// Progress maps job IDs to exported [JobStatus.Progress] values. PutAll restores a job's
	// progress from this map only when it creates the job.
	Progress map[string]Progress

	// Calendars lists the calendars to create before the jobs are written. If a stored calendar has
	// the same name and other dates, PutAll fails with [ErrInvalid], because other jobs may use it.
	Calendars []Calendar

	// If DryRun is true, PutAll computes the results without writing to the store. A dry run checks
	// the scope of an admin.Access as usual, but needs only [admintype.RoleViewer].
	DryRun bool
}

// PutKind describes the effect of [Scheduler.PutAll] on one job.
type PutKind uint8

// Possible effects of a put.
const (
	PutSame    PutKind = iota // unchanged, because the stored job is identical or has a higher revision
	PutCreated                // the job was created
	PutChanged                // the job's definition was updated, or the job was paused
	PutRefused                // the job was rejected; see [PutResult.Err]
)

// A PutResult is the result of [Scheduler.PutAll] for one job.
type PutResult struct {
	Job       *Job   // the job passed to PutAll
	Old       *Job   // the previously stored definition; nil if the job did not exist
	OldSource string // the source file of Old, if any
	Kind      PutKind
	Paused    bool // this put paused the job
	Finished  bool // the job's schedule has no fire times left
	Err       error

	// StaysPaused is true if the job is paused although [PutOptions.Paused] does not list it, because a
	// put never resumes a job.
	StaysPaused bool `json:",omitempty"`

	// Next and Progress are the fields of the [JobStatus] after the put. Progress is nil if they are
	// unknown, as for a rejected job.
	Next     time.Time `json:",omitzero"`
	Progress *Progress `json:",omitempty"`
}

// PutAll stores any number of jobs, such as the contents of a job file. It returns an iterator that
// writes the jobs in batches and yields one result per job, in input order. Nothing is written
// until the caller ranges over the iterator.
//
// PutAll treats each job as [Scheduler.Put] does, with two exceptions. If a one-off job's fire time
// is more than a minute in the past, PutAll marks the job as finished. PutAll never changes a task
// that the store already has.
//
// A job that belongs to another source is rejected, unless [Scheduler.MarkLeft] has released it. If
// the put would not change the job and one of the two sources has no name, the put is accepted. The
// job then moves only from a path to a name.
//
// A rejected job does not affect the other jobs. The reason for the rejection is in
// [PutResult.Err]. If the store fails, the iterator yields an empty result together with the error,
// and the iteration ends. Earlier writes are not undone.
func (s *Scheduler) PutAll(ctx context.Context, jobs []Job, o PutOptions) iter.Seq2[PutResult, error] {
	return func(yield func(PutResult, error) bool) {
		if err := s.createCalendars(ctx, &o); err != nil {
			yield(PutResult{}, fmt.Errorf("put jobs: %w", err))
			return
		}
		for from := 0; from < len(jobs); {
			page := pageOf(jobs[from:])
			requests := make([]*request.Request, len(page))
			for i := range page {
				requests[i] = o.request(&page[i])
				s.noteQueue(page[i].internal())
			}
			if err := s.requests.DoAll(ctx, requests, o.DryRun); err != nil {
				yield(PutResult{}, fmt.Errorf("put jobs: %w", err))
				return
			}
			for i, req := range requests {
				req.ConcealFailure(authz.Of(ctx))
				if req.Err != nil && !concernsOneJob(req.Err) {
					yield(PutResult{}, req.Err)
					return
				}
				if !yield(putResultOf(req, &page[i]), nil) {
					return
				}
			}
			from += len(page)
		}
	}
}

// concernsOneJob reports whether PutAll can continue with the other jobs after err.
func concernsOneJob(err error) bool {
	return errors.Is(err, ErrInvalid) || errors.Is(err, ErrFormat) || errors.Is(err, ErrForbidden)
}

// createCalendars stores the calendars of o that do not exist yet.
func (s *Scheduler) createCalendars(ctx context.Context, o *PutOptions) error {
	for _, c := range o.Calendars {
		if err := c.Validate(); err != nil {
			return fmt.Errorf("calendar %q: %w", c.Name, err)
		}
		recs, err := s.store.Get(ctx, GetQuery{Keys: []string{keyspace.CalendarPrefix + c.Name}, Spec: true})
		switch {
		case err != nil:
		case recs[0].Version != 0:
			err = requireSameDates(&recs[0], &c)
		case !o.DryRun:
			_, err = s.PutCalendar(ctx, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// requireSameDates returns an error if the calendar in rec excludes other dates than c.
func requireSameDates(rec *Record, c *Calendar) error {
	stored, err := request.DecodeCalendar(rec)
	if err != nil || slices.EqualFunc(stored.Sorted(), c.Sorted(), func(a, b DayOff) bool { return a.Compare(b) == 0 }) {
		return err
	}
	return &FieldError{
		Field:   "calendars",
		Problem: fmt.Sprintf("the stored calendar %q has other dates", c.Name),
		Remedy:  "replace the stored calendar with belfry calendar put, or remove the calendar from the job file",
	}
}

// pageOf returns the longest prefix of jobs that fits in one batch, limited by count and by payload
// size.
func pageOf(jobs []Job) []Job {
	const most = 4 << 20 // bytes of payloads
	size := 0
	for i := range jobs {
		size += jobs[i].Payload.Len()
		tooLarge := i > 0 && size > most // a page holds at least one job
		if i == MaxBatch || tooLarge {
			return jobs[:i]
		}
	}
	return jobs
}

// request returns the request that puts j with these options.
func (o *PutOptions) request(j *Job) *request.Request {
	definition := j.internal()
	req := request.NewPut(definition)
	req.Owner = &request.Owner{Source: o.Source, TakeFrom: o.TakeFrom}
	if o.DryRun {
		req.Assumed = o.Calendars
		req.Preview = true
	}
	file := step.PutSource{Name: o.Source, Past: true}
	if p, paused := o.Paused[j.ID]; paused {
		file.Paused = &p
	}
	err := definition.ValidateStored()
	if p, ok := o.Progress[j.ID]; ok {
		file.Progress = &p
		err = errors.Join(err, p.Validate())
	}
	req.Events[0].Source = file
	req.Err = req.Wrap(err)
	return req
}

// putResultOf returns the PutResult of a completed request.
func putResultOf(req *request.Request, j *Job) PutResult {
	r := PutResult{Job: j, Err: req.Err}
	if req.Spec != nil && req.State.Mode != step.ModeDeleted {
		r.Old = new(publicJob(&req.Spec.Job))
		r.OldSource = req.Spec.Source
	}
	switch {
	case req.Err != nil:
		r.Kind = PutRefused
		return r
	case r.Old == nil && req.Spec != nil && !req.Effects.Changed: // a cancelled task
		return r
	case r.Old == nil:
		r.Kind = PutCreated
	case req.Effects.Changed && req.ChangesModeOrDefinition():
		r.Kind = PutChanged
	}
	wasPaused := r.Old != nil && req.State.Mode == step.ModePaused
	r.Paused = req.Next.Mode == step.ModePaused && !wasPaused
	r.StaysPaused = req.Next.Mode == step.ModePaused && req.Events[0].Source.Paused == nil
	spec := req.Effects.SpecOr(req.Spec)
	r.Finished = req.Next.Finished(spec)
	if spec != nil {
		r.Next = nextFireOf(spec, &req.Next)
		r.Progress = new(step.ProgressOf(spec, &req.Next, req.Now))
	}
	return r
}

// Prune deletes the jobs with the given IDs and returns the number of jobs deleted. The source
// argument is the name of a job file. A job is deleted only if its current definition came from
// that file (see [JobStatus.Source]).
func (s *Scheduler) Prune(ctx context.Context, source string, ids []string) (int, error) {
	return s.applyToAll(ctx, ids, step.Event{Type: step.EventDelete, Source: step.PutSource{Name: source}})
}

// MarkLeft records that the jobs with the given IDs are no longer in their job file. The source
// argument is the name of that file. The current time is saved in each job's [jobtype.Source.Left] field.
// The jobs stay in the store and keep running, and another file may take them over.
func (s *Scheduler) MarkLeft(ctx context.Context, source string, ids []string) error {
	_, err := s.applyToAll(ctx, ids, step.Event{Type: step.EventRemovedFromSource, Source: step.PutSource{Name: source}})
	return err
}

func (s *Scheduler) applyToAll(ctx context.Context, ids []string, event step.Event) (int, error) {
	n := 0
	for page := range slices.Chunk(ids, MaxBatch) {
		requests := format.ConvertAll(page, func(id string) *request.Request { return request.New("prune", id, event) })
		if err := s.requests.DoAll(ctx, requests, false); err != nil {
			return n, fmt.Errorf("prune jobs: %w", err)
		}
		for _, req := range requests {
			switch {
			case req.Err == nil:
				n++
			case !errors.Is(req.Err, ErrNotFound):
				return n, req.Err
			}
		}
	}
	return n, nil
}
