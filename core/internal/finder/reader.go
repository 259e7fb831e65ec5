package finder

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	firstDecodeChunk = 64 // definitions that are read at a time while their size is unknown
	maxDecodeBytes   = 4 << 20
)

// A Job is a decoded record of a job or a task.
type Job struct {
	Rec   storetype.Record // without Spec and State; its Version is 0 if the record does not exist
	Spec  *jobdef.Spec
	Due   clock.Micros
	State step.State
}

// SetRecord replaces the job's record and its decoded state.
func (j *Job) SetRecord(rec *storetype.Record, state *step.State) {
	j.Rec = *rec
	j.Rec.Spec = nil
	j.Rec.State = nil
	j.Due = clock.FromTime(rec.Due)
	j.State = *state
}

// IsChore reports whether the step for the job's entry cannot claim a run, so that any pod can
// perform it without a worker.
func (j *Job) IsChore() bool { return j.State.Idle() || j.Spec.WaitsInLane() }

// PreviousRunFailed reports whether the job has failed since its latest success.
func (j *Job) PreviousRunFailed() bool {
	recent := j.State.Recent // the streak omits the runs with custom values
	return j.State.FailureStreak(j.Spec).Count > 0 || len(recent) > 0 && recent[len(recent)-1].Kind.IsFailure()
}

// A reader holds what one goroutine needs to select and decode records.
type reader struct {
	*Finder

	assigner assign.Assigner
	view     *fleet.View // the one that assigner has
	decoder  jobdef.Decoder
	chunk    int // number of records that post decodes at a time
}

func (f *Finder) newReader() *reader {
	return &reader{Finder: f, assigner: assign.NewAssigner(len(f.Stripes))}
}

// refreshView loads the latest cluster view. It returns false if there is none yet, or the pod is
// not claiming.
func (r *reader) refreshView() bool {
	view := r.Finder.view.Load()
	if view == nil || r.Load().Suspended {
		return false
	}
	if view != r.view {
		r.view = view
		r.assigner.SetPods(view.Pods)
	}
	return true
}

// decode decodes records and fetches the definitions that are not cached. It reports and skips
// records that it cannot decode. Such a record may use a newer format that a newer pod can read.
func (r *reader) decode(ctx context.Context, recs []storetype.Record) []*Job {
	jobs := make([]*Job, 0, len(recs))
	var missing []string
	for i := range recs {
		rec := &recs[i]
		if rec.Version == 0 {
			jobs = append(jobs, &Job{Rec: *rec})
			continue
		}
		if meta.IsSealed(rec.State) {
			continue // a pod that holds the job finds the seal with its next write
		}

		state, err := step.DecodeState(rec.State)
		if err != nil {
			r.ReportUnreadable(rec.Key, err)
			continue
		}
		switch spec := r.spec(rec, state.SpecRev); {
		case spec == nil:
			missing = append(missing, rec.Key)
		case spec.Problem != nil:
			r.ReportUnreadable(rec.Key, spec.Problem)
		default:
			job := &Job{Spec: spec}
			job.SetRecord(rec, &state)
			jobs = append(jobs, job)
		}
	}

	if len(missing) == 0 {
		return jobs
	}
	full, _ := r.get(ctx, storetype.GetQuery{Keys: missing, Spec: true}) // a later scan finds them again
	return append(jobs, r.decode(ctx, withSpec(full))...)
}

// withSpec filters out records that have no definition. They are not jobs, or they were just deleted.
func withSpec(recs []storetype.Record) []storetype.Record {
	return slices.DeleteFunc(recs, func(rec storetype.Record) bool { return len(rec.Spec) == 0 })
}

// spec returns a record's definition from the cache or from the record itself. It returns nil if
// neither has it.
func (r *reader) spec(rec *storetype.Record, rev uint64) *jobdef.Spec {
	if spec := r.specs.Get(rec.Key, rev); spec != nil {
		return spec
	}
	if len(rec.Spec) == 0 {
		return nil
	}
	spec, err := r.decoder.Decode(rec)
	if err != nil {
		// A delayed task must move to its lane even if no pod can run it, or its group would pass it.
		if task := jobdef.DecodeOrdered(rec); task != nil && rec.Queue == task.QueueName() {
			return task
		}
		spec = &jobdef.Spec{Rev: rev, Problem: err} // cache the failure to avoid repeated reads
	}
	if !spec.WaitsInLane() { // a task is rarely read twice
		r.specs.Put(rec.Key, spec)
	}
	return spec
}

// post decodes records and passes them to the pod. It reports whether any has work for this pod. To bound
// the pod's memory, it reads large definitions in small chunks, and waits while the pod has two chunks
// of chores left.
func (r *reader) post(ctx context.Context, recs []storetype.Record) (foundWork bool) {
	return r.postWhere(ctx, recs, func(*Job) bool { return true })
}

// postWhere is like post but passes on only the jobs for which wanted returns true.
func (r *reader) postWhere(ctx context.Context, recs []storetype.Record, wanted func(*Job) bool) (foundWork bool) {
	for len(recs) > 0 && ctx.Err() == nil {
		r.chunk = cmp.Or(r.chunk, firstDecodeChunk)
		n := min(len(recs), r.chunk)
		jobs := r.decode(ctx, recs[:n])
		recs = recs[n:]

		largest := 1
		for _, job := range jobs {
			largest = max(largest, job.Spec.Payload.Len())
		}
		r.chunk = min(max(1, maxDecodeBytes/largest), LargePage)

		jobs = slices.DeleteFunc(jobs, func(job *Job) bool { return !wanted(job) })
		hasChores := slices.ContainsFunc(jobs, (*Job).IsChore)
		foundWork = foundWork || hasChores || slices.ContainsFunc(jobs, func(job *Job) bool { return r.Filter.CanRun(job.Spec) })
		r.OnJobs(jobs)
		for hasChores && r.Load().DueChores > 2*r.chunk && !r.Load().Suspended && ctx.Err() == nil {
			ctxtime.Sleep(ctx, throttlePoll)
		}
	}
	return foundWork
}

// Fetch reads records in the background and passes them to the pod. wanted selects the records that are
// worth decoding, and may be nil.
func (f *Finder) Fetch(keys []string, wanted func(*storetype.Record) bool) {
	for page := range slices.Chunk(keys, LargePage) {
		f.Loop.Go(func(ctx context.Context) {
			// A new task's definition is never cached.
			recs, _ := f.get(ctx, storetype.GetQuery{Keys: page, Spec: strings.Contains(page[0], keyspace.TaskMark)})
			recs = slices.DeleteFunc(recs, func(rec storetype.Record) bool { return wanted != nil && !wanted(&rec) })
			f.OnJobs((&reader{Finder: f}).decode(ctx, recs))
		})
	}
}

// Read returns the jobs with the given keys. It tries until the store responds or ctx ends.
func (f *Finder) Read(ctx context.Context, keys []string) []*Job {
	recs, _ := storeio.UntilAnswered(f.get, f.Timeout/2, f.Sessions.Interval())(ctx, storetype.GetQuery{Keys: keys})
	return (&reader{Finder: f}).decode(ctx, recs)
}
