package jobdef

import (
	"iter"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Spec is one revision of a job's definition. It is immutable.
type Spec struct {
	// These fields precede Job because a pod reads them in every step, as it does the job's ID and
	// handler. Keeping them together saves cache misses.
	Resolved schedule.Schedule // the schedule with cron H fields resolved
	Rev      uint64            // increases with every change; see nextRev in package step

	// Needs lists the features that a pod or client must have, as the writer of the definition has
	// stored them. It lacks any feature that the writer did not know.
	Needs []string

	Job

	Source    string       // name of the job file that defined the job; "" if none
	RemovedAt clock.Micros // when the job was removed from that file; 0 if it was not
	size      int          // size of the stored form in bytes

	Expires bool // remove a finished one-off job after OneOffRetention; a stored job can lack it

	DebouncedSince clock.Micros // time of the earliest request that a debounced task stands for; otherwise 0
	KeyFire        clock.Micros // fire time in a task's idempotency key; 0 means its start time

	Problem error // why this process cannot read the record; nil if it can
	Newer   bool  // the state has a newer format and must not be modified
}

// NewSpec returns revision rev of a definition, with its schedule resolved for the job's ID.
func NewSpec(job Job, rev uint64) *Spec {
	job.content().Stored = nil // it may come from another job
	spec := newSpec(&job, rev)
	spec.Needs = spec.Features()
	return spec
}

// Revise is like NewSpec for the revision that replaces s. An unchanged payload keeps its stored form,
// so that the edit does not take the job away from pods of version 0.6.0.
func (s *Spec) Revise(job Job, rev uint64) *Spec {
	next := NewSpec(job, rev)
	if s.content().Stored == nil || s.HandlerName() != job.HandlerName() {
		return next
	}
	job.Payload = s.Payload
	if next.Equal(&job) {
		next.Payload = s.Payload
		next.Needs = next.Features()
	}
	return next
}

func newSpec(job *Job, rev uint64) *Spec {
	return &Spec{Job: *job, Rev: rev, Resolved: job.FireSchedule().For(job.ID)}
}

// Defines reports whether storing job would change nothing, not even the list of features.
func (s *Spec) Defines(job *Job) bool {
	return s.Problem == nil && s.Equal(job) && slices.Equal(s.Needs, s.Features())
}

// Fast reports whether the job fires more often than once a minute. The defaults in ClaimsAhead and
// HistorySize depend on it.
func (s *Spec) Fast() bool { return s.Resolved.Fast() }

// Period returns the interval of an Every or AfterCompletion schedule, or 0 for any other schedule.
func (s *Spec) Period() clock.Micros {
	return max(s.Resolved.Period(), s.Resolved.CompletionInterval())
}

// ClaimsAhead reports whether a pod may claim the job's triggers before their fire times (R10).
func (s *Spec) ClaimsAhead() bool {
	if s.Group != "" {
		return false // the run would hold a group slot before it starts
	}
	if s.Claim == jobtype.ClaimAuto {
		return s.Fast()
	}
	return s.Claim == jobtype.ClaimAhead
}

// HistorySize returns the number of recent outcomes that the job keeps.
func (s *Spec) HistorySize() int {
	switch {
	case s.Keep < 0:
		return 0
	case s.Keep > 0:
		return s.Keep
	case s.EveryPod != "":
		return storetype.MaxSlots
	case s.Fast():
		return 5
	}
	return 20
}

// Next returns the first fire time after t that is within NotBefore and NotAfter, or 0 if there is
// none.
func (s *Spec) Next(t clock.Micros) clock.Micros {
	if s.Manual() {
		if end := s.Resolved.Fixed(); t < end {
			return end
		}
		return 0
	}
	if !s.NotBefore.IsZero() {
		t = max(t, clock.FromTime(s.NotBefore)-1)
	}
	f := clock.FromTime(s.Resolved.Next(max(t, epochFire).Time()))
	if f != 0 && !s.NotAfter.IsZero() && f > clock.FromTime(s.NotAfter) {
		return 0
	}
	return f
}

// epochFire represents a fire time at 1970-01-01T00:00:00Z. The value 0 cannot be used, because it
// means "no fire time".
const epochFire = clock.Micros(1)

// FirstFrom returns the first fire time at or after t, or 0.
func (s *Spec) FirstFrom(t clock.Micros) clock.Micros {
	if epoch := time.Unix(0, 0); t <= 0 && !s.NotBefore.After(epoch) && s.Resolved.Next(time.Time{}).Equal(epoch) {
		return epochFire
	}
	return s.Next(t - 1)
}

// Manual reports whether the job runs only on request. Such a job keeps its cursor at the maximum
// fire time, because its schedule is stored as a one-off at that time.
func (s *Spec) Manual() bool { return s.FireSchedule() == schedule.Manual() }

// DueAt returns the time at which fire is due, which is fire plus its jitter. The jitter is
// less than the gap to the next fire time, so due times are in the same order as fire times.
func (s *Spec) DueAt(fire clock.Micros) clock.Micros {
	jitter := clock.FromDuration(s.Jitter)
	firstPodsRun := s.EveryPod != "" && fire%clock.Millisecond == 0
	if jitter == 0 || firstPodsRun {
		return fire
	}
	if gap := clock.FromTime(s.Resolved.Next(fire.Time())) - fire; gap > 0 {
		jitter = min(jitter, gap)
	}
	return fire + clock.Micros(keyspace.Mix(keyspace.Hash(s.ID)^uint64(fire))%uint64(jitter))
}

// CountDue counts the fire times from f onwards that are due by t, and returns the last of them. It
// stops counting at limit. The limit does not apply to Every schedules without excluded dates,
// which are counted in constant time.
func (s *Spec) CountDue(f, t clock.Micros, limit int) (last clock.Micros, n int) {
	if period := s.Resolved.Stride(); period > 0 {
		bound := t
		if !s.NotAfter.IsZero() {
			bound = min(bound, clock.FromTime(s.NotAfter))
		}
		if f == 0 || f > bound {
			return 0, 0
		}
		n = int((bound-f)/period) + 1
		last = f + clock.Micros(n-1)*period
		if s.DueAt(last) > t { // jitter is less than the period, so only the last can be delayed past t
			last -= period
			n--
		}
		if n == 0 {
			last = 0
		}
		return last, n
	}
	for f != 0 && n < limit && s.DueAt(f) <= t {
		last = f
		n++
		f = s.Next(f)
	}
	return last, n
}

// NthAfter returns the n-th fire time after f.
func (s *Spec) NthAfter(f clock.Micros, n int) clock.Micros {
	if period := s.Resolved.Stride(); period > 0 {
		return f + clock.Micros(n)*period
	}
	for range n {
		f = s.Next(f)
	}
	return f
}

// MaxBackfillFires is the maximum number of fire times in one backfill.
const MaxBackfillFires = 1_000_000

// CountFires counts the fire times in [first, to). first must be a fire time or 0. The count stops
// at MaxBackfillFires+1, except for Every schedules without excluded dates.
func (s *Spec) CountFires(first, to clock.Micros) int {
	if first == epochFire && first < to {
		return 1 + s.CountFires(s.Next(first), to)
	}
	plain := *s
	plain.Jitter = 0 // ranges apply to fire times before jitter
	_, n := plain.CountDue(first, to-1, MaxBackfillFires+1)
	return n
}

// FireTimes returns an iterator over the job's scheduled fire times after t, in order.
func (j Job) FireTimes(t time.Time) iter.Seq[time.Time] {
	spec := newSpec(&j, 0)
	if spec.Manual() {
		return func(func(time.Time) bool) {}
	}
	return func(yield func(time.Time) bool) {
		after := max(clock.FromTime(t), 0) // no schedule fires before 1970
		for f := spec.Next(after); f != 0; f = spec.Next(f) {
			if !yield(f.Time()) {
				return
			}
		}
	}
}

// Exhausted reports whether the given number of scheduled runs reaches MaxRuns. It is always false
// for a one-off job.
func (s *Spec) Exhausted(runs uint64) bool {
	return s.MaxRuns > 0 && runs >= uint64(s.MaxRuns) && s.OneOff() == 0
}

// The default for [jobtype.Misfire.After] is three times the job's interval, clamped to the limits below.
// With a fixed default of one minute, a job that fires every second would run sixty times after an
// outage. With a default below a few seconds, every brief stall of the store would skip fire times.
const (
	misfireIntervals = 3
	MinMisfireAfter  = 5 * clock.Second
	maxMisfireAfter  = clock.Minute
)

// MisfireThreshold returns how late fire can be before it counts as a misfire.
func (s *Spec) MisfireThreshold(fire clock.Micros) clock.Micros {
	if s.Misfire.After != 0 {
		return clock.FromDuration(s.Misfire.After)
	}
	interval := s.Resolved.CompletionInterval()
	if next := clock.FromTime(s.Resolved.Next(fire.Time())); next != 0 {
		interval = next - fire
	}
	limit := maxMisfireAfter
	if interval != 0 {
		limit = min(limit, misfireIntervals*interval)
	}
	if s.Misfire.Until != 0 { // it applies only to misfires
		limit = min(limit, clock.FromDuration(s.Misfire.Until))
	}
	return max(MinMisfireAfter, limit)
}
