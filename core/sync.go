package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// SyncOptions configures [Scheduler.Sync].
type SyncOptions struct {
	// If KeepRemoved is true, jobs that are no longer declared keep running. Sync marks them as
	// [Scheduler.MarkLeft] does, instead of deleting them.
	KeepRemoved bool

	// AllowEmpty permits a declaration without jobs, which removes every job of the set.
	AllowEmpty bool

	// Renamed maps the new IDs of up to 50 declared jobs to their former IDs. A renamed job keeps its
	// pause, checkpoint, last success and waiting runs, also if the deploy is rolled back. An entry has no
	// effect once its job exists. A pod renames a running job when the attempt has ended, and a Scheduler
	// without handlers returns [ErrConflict] instead.
	Renamed map[string]string

	// Paused, Progress and Calendars have the same meaning as in [PutOptions].
	Paused    map[string]Paused
	Progress  map[string]Progress
	Calendars []Calendar

	// Timeout limits how long an attempt waits for a store that makes no progress. It does not
	// limit the total duration. The default is 30 seconds.
	Timeout time.Duration

	// Report receives the result of Sync, and the result of each later attempt that the running pod
	// makes in the background. If the store keeps failing in the background, Report receives only
	// the first error. By default, the results are logged to [Options.Logger].
	Report func(SyncResult, error)
}

// A SyncResult describes one attempt to apply a declaration.
type SyncResult struct {
	// Superseded is true if the declaration is not in effect, because the set has a newer one.
	Superseded bool

	// Restored is true if the pod applied the declaration again because the store was emptied or
	// rolled back.
	Restored bool

	// Jobs holds one result for each declared job, in order of ID. It is nil if the declaration is
	// superseded or the attempt failed.
	Jobs []PutResult

	// Removed lists the IDs of the jobs that the attempt has removed, because they are no longer declared.
	Removed []string
}

// Sync declares the complete list of jobs in the named set. It creates and updates the listed jobs,
// and deletes the set's other jobs. Call Sync on every pod before [Scheduler.Run], and again
// whenever the list changes. The name becomes the [JobStatus.Source] of each job. If opts is nil,
// the defaults apply.
//
// Sync is safe during a rolling deploy. The store remembers the order in which it first saw each
// declaration, which is a list of jobs together with [Options.Version]. A pod with an older
// declaration changes nothing and gets [SyncResult.Superseded]. An older declaration takes effect
// again in three cases:
//
//   - No running pod has had a newer declaration for a minute, as after a rollback.
//   - Sync is called before Run, and all pods that declared the set have stopped.
//   - The Scheduler whose declaration is in effect passes the older declaration to Sync.
//
// This order alone decides which definition applies, so Sync ignores [jobtype.Job.Revision].
//
// Jobs are removed and renamed when Run starts, so a release that fails earlier leaves them in place. A
// Scheduler without handlers removes and renames jobs during Sync, unless a running pod has another
// declaration of the set. A paused job that is removed and declared again is paused again.
//
// A pod never runs a declared job with the payload of another release. While another release's declaration
// is in effect, the pod uses the payloads that it has declared itself, and does not run the new jobs.
//
// While Run is in progress, the pod finishes an interrupted Sync in the background. The pod also
// applies its declaration again if the store is emptied or rolled back.
//
// Sync returns [ErrInvalid] and changes no job if the list is empty, repeats an ID or contains an
// invalid job. It does the same if the store rejects a job, because the job's calendar does not exist
// or the job belongs to another set or job file. If a job is rejected only after that check, Sync
// stores the other jobs, removes no job, and returns both a result and an error. Before Run, Sync
// returns [ErrConflict] and changes no job if a pod older than version 0.6.0 is running.
//
// Sync adopts a job that has no source, such as one that [Scheduler.Put] has stored or overwritten.
//
// One-off jobs are treated as in [Scheduler.PutAll]. Sync never removes a task (see [Job.IsTask]).
//
// To move a job between sets with its history and pause, first declare the old set without the job
// and with [SyncOptions.KeepRemoved].
func (s *Scheduler) Sync(ctx context.Context, name string, jobs []Job, opts *SyncOptions) (SyncResult, error) {
	d, err := s.newDeclaration(name, jobs, opts)
	if err != nil {
		return SyncResult{}, fmt.Errorf("sync %q: %w", name, err)
	}
	set, err := s.sets.open(s, name)
	if err == nil {
		err = set.lock(ctx)
	}
	if err != nil {
		return SyncResult{}, fmt.Errorf("sync %q: %w", name, err)
	}

	set.declare(d)
	result, err := set.reconcile(ctx)
	set.unlock()
	if err == nil || result.Jobs != nil {
		d.opts.Report(result, err)
	}
	return result, err
}

// A declaration holds the validated arguments of one call of Sync. It is immutable.
type declaration struct {
	jobs []Job // sorted by ID
	opts SyncOptions
	hash string

	release string // see releaseID
}

// maxSetName is the maximum length of a set's name in bytes. See [PutOptions.Source].
const maxSetName = 200

// newDeclaration validates and copies the arguments of Sync.
func (s *Scheduler) newDeclaration(name string, jobs []Job, opts *SyncOptions) (*declaration, error) {
	d := &declaration{jobs: slices.Clone(jobs)}
	if opts != nil {
		d.opts = *opts
	}
	slices.SortFunc(d.jobs, func(a, b Job) int { return cmp.Compare(a.ID, b.ID) })
	if err := d.validate(name); err != nil {
		return nil, err
	}

	o := &d.opts
	o.Renamed = maps.Clone(o.Renamed)
	o.Paused = maps.Clone(o.Paused)
	o.Progress = maps.Clone(o.Progress)
	o.Calendars = slices.Clone(o.Calendars)
	o.Timeout = cmp.Or(o.Timeout, 30*time.Second)
	if o.Report == nil {
		o.Report = func(r SyncResult, err error) { logSync(cmp.Or(s.opts.Logger, slog.Default()), name, &r, err) }
	}
	for i := range d.jobs {
		j := &d.jobs[i]
		j.Labels = maps.Clone(j.Labels)
		j.DaysOff = slices.Clone(j.DaysOff)
		j.OnSuccess = slices.Clone(j.OnSuccess)
		j.OnFailure = slices.Clone(j.OnFailure)
		j.OnEnd = slices.Clone(j.OnEnd)
		j.Requires = slices.Clone(j.Requires)
	}

	parts := []any{s.opts.Version, o.KeepRemoved, d.jobs, o.Paused, o.Progress, o.Calendars}
	if len(o.Renamed) > 0 {
		parts = append(parts, o.Renamed)
	}
	text, err := format.Marshal(parts)
	d.hash = records.ShortHash(text)
	d.release = releaseID(s.opts.Version)
	for i := range d.jobs {
		d.jobs[i].Revision = 0 // a lower revision would block a rollback; the hash must match that of 0.6.0
	}
	return d, err
}

func (d *declaration) validate(name string) error {
	var c validate.Errors
	if name == "" || len(name) > maxSetName {
		c.Field("name", fmt.Sprintf("the name has %d bytes", len(name)), fmt.Sprintf("use 1 to %d bytes", maxSetName))
	}
	if len(d.jobs) == 0 && !d.opts.AllowEmpty {
		c.Field("jobs", "the list is empty", "set SyncOptions.AllowEmpty to remove every job of the set")
	}
	c.Between("timeout", d.opts.Timeout, 0, math.MaxInt64)
	d.validateRenamed(&c)
	for i := range d.jobs {
		j := &d.jobs[i]
		if i > 0 && j.ID == d.jobs[i-1].ID {
			c.Field("id", fmt.Sprintf("%q is declared more than once", j.ID), "give each job its own ID")
		}
		err := j.internal().ValidateStored()
		if p, ok := d.opts.Progress[j.ID]; ok {
			err = errors.Join(err, p.Validate())
		}
		if err != nil {
			c = append(c, fmt.Errorf("job %q: %w", j.ID, err))
		}
	}
	for _, calendar := range d.opts.Calendars {
		if err := calendar.Validate(); err != nil {
			c = append(c, fmt.Errorf("calendar %q: %w", calendar.Name, err))
		}
	}
	return errors.Join(c...)
}

// job returns the declared job with the given ID, or nil.
func (d *declaration) job(id string) *Job {
	i, found := slices.BinarySearchFunc(d.jobs, id, func(j Job, id string) int { return cmp.Compare(j.ID, id) })
	if !found {
		return nil
	}
	return &d.jobs[i]
}

// logSync is the default value of [SyncOptions.Report].
func logSync(log *slog.Logger, name string, r *SyncResult, err error) {
	log = log.With(slog.String("set", name))
	count := map[PutKind]int{}
	for _, p := range r.Jobs {
		count[p.Kind]++
	}
	switch {
	case err != nil:
		log.Error("cannot apply the declared jobs", slog.Any("error", err))
	case r.Superseded:
		log.Info("the declared jobs are not in effect, because the set has a newer declaration")
	case count[PutCreated]+count[PutChanged]+len(r.Removed) > 0:
		log.Info("declared jobs applied", slog.Int("created", count[PutCreated]), slog.Int("changed", count[PutChanged]),
			slog.Int("removed", len(r.Removed)), slog.Any("removed_ids", loggedIDs(r.Removed)))
	}
}

// loggedIDs returns as many job IDs as one log message should list.
func loggedIDs(ids []string) []string {
	const maxLogged = 20
	return ids[:min(len(ids), maxLogged)]
}
