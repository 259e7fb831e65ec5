package why

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// Facts holds everything that is known about one fire time. [Gather] reads the facts from the
// store, and [Facts.Explain] interprets them without further reads.
type Facts struct {
	Plain bool // omit session IDs and tokens from the text; the Explanation still has them as fields

	archiveNotes     []string      // why the archive has not supplied the outcome, if it was searched
	archivedBackfill *core.Outcome // set if the archive has only a backfill of the fire time

	now          time.Time
	job          core.JobStatus
	fire         time.Time // zero if the job has no fire time to explain
	scheduled    bool      // whether the current schedule matches the fire time
	dayOff       string    // description of the calendar entry that excludes the fire time, if any
	before       time.Time // previous fire time on the schedule; zero if none
	after        time.Time
	due          time.Time
	run          *core.RunStatus // the run, if it is live
	outcome      *core.Outcome   // the outcome, if the run has ended
	order        []admin.Turn
	backfill     string    // fire time and state of a backfill run that also covers this fire time
	orderTime    time.Time // time for which order was computed
	orderIsLater bool      // whether orderTime is later than the due time
	pods         []core.Pod
	group        core.GroupStatus // the job's concurrency group; Name is empty if there is none
	join         *health.JoinWait // nil unless the job waits for upstream jobs

	problems  []health.Problem
	overrides []core.Override
	inFront   string // description of the ordered task that holds up this task, if any
}

// A Source has the methods of [core.Scheduler] that [Gather] calls.
type Source interface {
	health.Source
	health.StoreSource

	Now(ctx context.Context) (time.Time, error)
	Inspect(ctx context.Context, id string) (core.JobStatus, error)
	Outcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error]
	Order(ctx context.Context, job core.Job, due time.Time) ([]admin.Turn, error)
	Group(ctx context.Context, name string) (core.GroupStatus, error)
	TaskInFront(ctx context.Context, id string) (string, error)
}

// Gather reads the facts about a fire time. If asked has no fire time, Gather picks the job's most
// relevant one.
func Gather(ctx context.Context, s Source, asked core.Trigger) (*Facts, error) {
	now, err := s.Now(ctx)
	if err != nil {
		return nil, err
	}
	job, err := s.Inspect(ctx, asked.Job)
	if err != nil {
		return nil, err
	}
	f := &Facts{now: now, job: job, fire: asked.Fire}
	if err := f.readHealth(ctx, s); err != nil {
		return nil, err
	}
	if f.fire.IsZero() && !f.waitMattersMost() {
		f.fire = chooseFire(&job, now)
	}
	f.find()
	f.findJoinedRun()
	if f.run == nil && f.outcome == nil && !f.fire.IsZero() && !f.fire.After(now) {
		if err := f.findIncident(ctx, s); err != nil {
			return nil, err
		}
		f.findArchived(ctx, s)
	}
	f.findBackfill()
	f.locateInSchedule()
	if err := f.findDayOff(ctx, s); err != nil {
		return nil, err
	}
	if job.Group != "" {
		if f.group, err = s.Group(ctx, job.Group); err != nil {
			return nil, err
		}
	}
	if err := f.readTaskInFront(ctx, s); err != nil {
		return nil, err
	}
	if f.due.IsZero() || job.EveryPod != "" { // every_pod jobs have no claim order: the first pod creates the runs for all
		return f, nil
	}
	err = f.readOrder(ctx, s)
	return f, err
}

// longOverdue is longer than three claim grace periods. After three grace periods, pods claim a
// trigger in the order for the current second, not in the order for its due time.
const longOverdue = time.Second

// readOrder reads the order in which pods may claim the fire time. Normally this is the order at
// the due time. If the trigger was claimed late or is still unclaimed, it is the order at the claim
// time or now.
//
// The later order also applies if no pod existed at the due time. Three grace periods are shorter
// than longOverdue, so a pod that started in between may have claimed the trigger.
func (f *Facts) readOrder(ctx context.Context, s Source) error {
	var err error
	f.orderTime = f.due
	if f.order, err = s.Order(ctx, f.job.Job, f.due); err != nil {
		return err
	}
	at := f.claimTime()
	if at.Sub(f.due) <= longOverdue && (len(f.order) > 0 || !at.After(f.due)) {
		return nil
	}
	f.orderTime, f.orderIsLater = at, true
	f.order, err = s.Order(ctx, f.job.Job, at)
	return err
}

// claimTime returns when a pod claimed or skipped the fire time. It returns the current time if no
// pod has.
func (f *Facts) claimTime() time.Time {
	switch {
	case f.outcome != nil && !f.outcome.Started.IsZero():
		return f.outcome.Started
	case f.outcome != nil:
		return f.outcome.Ended
	case f.run != nil && !f.run.Claimed.IsZero():
		return f.run.Claimed
	}
	return f.now
}

// chooseFire picks the fire time to explain when the user specifies none. It prefers an overdue
// fire time, then the latest one with a run or outcome, then the next one.
func chooseFire(job *core.JobStatus, now time.Time) time.Time {
	if !job.Next.IsZero() && len(job.Pending) == 0 && now.Sub(job.Due(job.Next)) > time.Second {
		return job.Next
	}
	var latest time.Time
	for i := range job.Pending {
		latest = explain.Later(latest, job.Pending[i].Fire)
	}
	for i := range job.Recent {
		latest = explain.Later(explain.Later(latest, job.Recent[i].Fire), job.Recent[i].Through)
	}
	switch {
	case latest.IsZero():
		return job.Next
	case job.EveryPod != "":
		return worstRun(job, latest)
	}
	return latest
}

// find looks up the fire time in the job's live runs and history. For an unscheduled trigger, a
// time with millisecond precision is enough to match.
func (f *Facts) find() {
	exact := func(o core.Outcome) bool { return o.Fire.Equal(f.fire) }
	for i := range f.job.Pending {
		if r := &f.job.Pending[i]; r.Fire.Equal(f.fire) || sameFire(r.Fire, f.fire) && !slices.ContainsFunc(f.job.Recent, exact) {
			f.run, f.fire = r, r.Fire
			return
		}
	}
	for i := range f.job.Recent {
		if o := &f.job.Recent[i]; exact(*o) || covers(o, f.fire) && !slices.ContainsFunc(f.job.Recent, exact) {
			f.adopt(o)
			return
		}
	}
}

// adopt makes o the outcome to explain. The user may have given its fire time with less precision.
func (f *Facts) adopt(o *core.Outcome) {
	f.outcome = o
	if o.Count <= 1 {
		f.fire = o.Fire
	}
}

// findIncident looks up the fire time in the incident log, which records unsuccessful outcomes and
// can reach further back than the job's history.
func (f *Facts) findIncident(ctx context.Context, s Source) error {
	for o, err := range s.Outcomes(ctx, core.OutcomeQuery{Since: explain.EarliestEnd(f.fire), Brief: true}) {
		if err != nil {
			return err
		}
		if o.Job == f.job.ID && explain.Reconcile(&f.job, &o) && covers(&o, f.fire) {
			f.adopt(&o)
			return nil
		}
	}
	return nil
}

func sameFire(is, asked time.Time) bool {
	return is.Equal(asked) || is.Nanosecond()%int(time.Millisecond) != 0 && is.Truncate(time.Millisecond).Equal(asked)
}

// covers reports whether o is the outcome of the fire time, or of a range that includes it.
func covers(o *core.Outcome, fire time.Time) bool {
	return sameFire(o.Fire, fire) || o.Count > 1 && !fire.Before(o.Fire) && !fire.After(o.Through)
}

func (f *Facts) manual() bool { return explain.IsManual(f.fire) }

// locateInSchedule computes the due time and the neighboring fire times, and whether the schedule
// matches the fire time.
func (f *Facts) locateInSchedule() {
	if f.fire.IsZero() {
		return
	}
	fire := explain.Together(&f.job.Job, f.fire)
	switch {
	case explain.AfterCompletion(&f.job.Job):
		f.locateInHistory()
	case f.job.Join == nil:
		f.before = explain.PreviousFire(&f.job.Job, fire)
		f.after = explain.NextFire(&f.job.Job, fire)
		f.scheduled = explain.NextFire(&f.job.Job, fire.Add(-time.Millisecond)).Equal(fire)
	}
	switch {
	case f.manual():
		f.due = fire
	case f.scheduled, f.run != nil, f.outcome != nil:
		f.due = f.job.Due(fire)
	}
}
