package schedule

import (
	"cmp"
	"fmt"
	"iter"
	"time"
	"unique"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/cron"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A Schedule determines the fire times of a job.
type Schedule struct {
	kind           scheduleKind
	unresolvedHash bool  // the cron expression has an H that For has not resolved
	every          int64 // interval of Every and AfterCompletion, in milliseconds
	at             int64 // Unix time in milliseconds: the fire time of At, or the anchor of Every
	expr           string
	zone           string                   // of a cron expression, or of the anchor of Every
	cron           unique.Handle[cron.Spec] // compiled expr and zone, interned so that equal schedules have equal handles
	parts          unique.Handle[partList]  // the parts of a Union, whose text is in expr

	excluded ExcludedDates // dates without fire times; see core.Job.DaysOff

	problem, remedy string // reported by Err; an empty problem means no error
	legacy          bool   // an earlier version accepted the schedule despite the problem; see Kept
}

type scheduleKind uint8

const (
	scheduleNone scheduleKind = iota
	scheduleEvery
	scheduleCron
	scheduleAt
	scheduleUnion
	scheduleAfterCompletion
	scheduleUnsupported // a stored schedule that this process cannot evaluate; expr holds its text (see jobdef.SalvageSpec)
)

// scheduleSyntaxHint is the remedy for a schedule that is missing or cannot be parsed.
const scheduleSyntaxHint = `write "every 5m", "cron 0 9 * * MON-FRI Asia/Seoul", "at 2026-01-02T03:04:05Z" or "manual"`

const (
	minEvery = 10 * time.Millisecond

	// MaxFire is the last second that RFC 3339 can represent.
	MaxFire   = 253402300799 // 9999-12-31T23:59:59Z
	maxFireMs = MaxFire*1000 + 999
)

// Every returns a schedule that fires at intervals of d, counted from 1970-01-01T00:00:00Z.
func Every(d time.Duration) Schedule {
	s := Schedule{kind: scheduleEvery, every: d.Milliseconds()}
	switch {
	case d < minEvery:
		return s.withError(fmt.Sprintf("interval %v is too short", d), "use 10ms or more")
	case d%time.Millisecond != 0:
		return s.withError(fmt.Sprintf("every %v is not a whole number of milliseconds", d),
			fmt.Sprintf("use %v", d.Round(time.Millisecond)))
	}
	return s
}

// From returns a copy of s whose first fire time is t.
func (s Schedule) From(t time.Time) Schedule {
	if s.kind != scheduleEvery {
		return s.withError(`from: only an "every" schedule can have an anchor`, "remove it, or use not_before to delay the job")
	}
	return s.withInstant("from", t).inZoneOf(t)
}

// At returns a one-off schedule that fires at t.
func At(t time.Time) Schedule {
	return Schedule{kind: scheduleAt}.withInstant("at", t)
}

// Manual returns a schedule without fire times.
func Manual() Schedule { return Schedule{kind: scheduleAt, at: maxFireMs} }

// Unsupported returns a schedule that keeps a text which this process cannot evaluate.
func Unsupported(text string) Schedule {
	problem := fmt.Sprintf("%q cannot be evaluated on this machine", timetext.Clip(text))
	return Schedule{kind: scheduleUnsupported, expr: text}.withError(problem, scheduleSyntaxHint)
}

// StoredManual returns a schedule with the stored text of [Manual], which is a one-off at the maximum fire time.
func StoredManual() Schedule {
	return Schedule{kind: scheduleUnsupported, expr: "at " + formatInstant(maxFireMs)}
}

// withInstant sets s.at to t, rounded up to a whole millisecond. word is the keyword to use in the
// error message.
func (s Schedule) withInstant(word string, t time.Time) Schedule {
	whole := t.Truncate(time.Millisecond)
	if whole.Before(t) {
		whole = whole.Add(time.Millisecond)
	}
	s.at = whole.UnixMilli()
	if t.Unix() < 0 || whole.Unix() > MaxFire {
		return s.withError(fmt.Sprintf("%s: year %d is out of range", word, t.Year()), "use a year from 1970 to 9999")
	}
	return s
}

// Cron returns a schedule that follows a cron expression.
func Cron(expr, zone string) Schedule {
	s := Schedule{kind: scheduleCron, expr: timetext.Clip(expr), zone: timetext.Clip(zone)}
	expr, own := timetext.CutZone(expr)
	if own != "" && zone != "" && own != zone {
		return s.withError(fmt.Sprintf("cron zone %s conflicts with the zone %s in the expression", timetext.Clip(zone), timetext.Clip(own)), "specify only one zone")
	}
	zone = cmp.Or(zone, own)
	if bad := cron.Check(expr); bad != nil {
		return s.withError(bad.Problem, bad.Remedy)
	}

	s.expr = cron.Canonical(expr)
	loc, unknown := timetext.Known(zone)
	spec, spread, bad := cron.Compile(s.expr, cmp.Or(loc, time.UTC), hashOf(""))
	if bad != nil {
		bad = cron.InOtherWords(expr, bad)
		return s.withError(bad.Problem, bad.Remedy)
	}
	if unknown != nil {
		return s.withError("cron "+unknown.Problem, unknown.Remedy)
	}

	s.zone = zone
	s.unresolvedHash = spread
	s.cron = unique.Make(spec)
	if bad := cron.StrayMark(expr); bad != nil {
		s.expr = cron.WithoutStrayMarks(s.expr)
		s = s.withLegacyError(bad.Problem, bad.Remedy)
	}
	if bad := timetext.OfMachine(zone); bad != nil {
		s = s.withLegacyError("cron "+bad.Problem, bad.Remedy)
	}
	return s
}

// withError records a problem unless s already has one.
func (s Schedule) withError(problem, remedy string) Schedule {
	if s.problem == "" {
		s.problem = problem
		s.remedy = remedy
	}
	return s
}

// withLegacyError is like withError for a problem that an earlier version accepted. See
// [Schedule.Kept].
func (s Schedule) withLegacyError(problem, remedy string) Schedule {
	s.legacy = s.legacy || s.problem == ""
	return s.withError(problem, remedy)
}

// Kept returns a copy of s that is exempt from validation rules added by newer versions of belfry.
func (s Schedule) Kept() Schedule {
	if s.legacy {
		s.problem = ""
		s.remedy = ""
		s.legacy = false
	}
	return s
}

// Err returns a [*storetype.FieldError] if the schedule is invalid, and nil otherwise.
func (s Schedule) Err() error {
	if s.problem == "" && s.unresolvedHash {
		return &storetype.FieldError{
			Field:   "schedule",
			Problem: fmt.Sprintf("the hash placeholder \"H\" in cron expression %q depends on the job's ID", s.expr),
			Remedy:  "call Schedule.For first to supply the ID",
		}
	}
	return s.definitionErr()
}

// definitionErr is like Err, but accepts an unresolved H, which is valid in a job definition.
func (s Schedule) definitionErr() error {
	switch {
	case s.kind == scheduleNone && s.problem == "":
		return &storetype.FieldError{Field: "schedule", Problem: "the schedule is missing", Remedy: scheduleSyntaxHint}
	case s.problem != "":
		return &storetype.FieldError{Field: "schedule", Problem: s.problem, Remedy: s.remedy}
	}
	return nil
}

// For returns a copy of s in which each H of a cron expression is resolved for the given job ID.
func (s Schedule) For(id string) Schedule {
	if !s.unresolvedHash || s.problem != "" {
		return s
	}
	if s.kind == scheduleUnion {
		parts := s.Parts()
		for i := range parts {
			parts[i] = parts[i].For(id)
		}
		return Union(parts...).Excluding(s.excluded)
	}
	return Cron(cron.Resolve(s.expr, hashOf(id)), s.zone).Kept().Excluding(s.excluded)
}

// hashOf returns the function that derives the value of H at each position of an expression from a
// job ID. Its results must never change.
func hashOf(id string) cron.Hash {
	return func(position uint64) uint64 { return keyspace.Mix(keyspace.Hash(id) + position*0x9e3779b97f4a7c15) }
}

// ForStore returns the stored form of the schedule. An expression with a wrapping hash range, such as
// H(22-2), is resolved for the job ID. Definitions are compared in this form, so it must not change.
func (s Schedule) ForStore(id string) Schedule {
	if s.kind == scheduleCron && s.unresolvedHash && s.problem == "" && cron.OverEnd(s.expr) {
		return s.For(id)
	}
	return s
}

// Next returns the first fire time after t, in UTC.
func (s Schedule) Next(t time.Time) time.Time {
	if s.kind == scheduleUnion {
		return s.nextOfParts(t)
	}
	f := s.nextIgnoringExclusions(t)
	if s.excluded.Empty() {
		return f
	}
	return s.skipExcluded(f)
}

// nextIgnoringExclusions is like Next, but also returns fire times on excluded dates.
func (s Schedule) nextIgnoringExclusions(t time.Time) time.Time {
	if s.problem != "" || s.unresolvedHash || t.Unix() > MaxFire {
		return time.Time{}
	}
	after := int64(-1) // no schedule fires before 1970
	if t.Unix() >= 0 {
		after = t.UnixMilli()
	}

	var next int64
	ok := true
	switch s.kind {
	case scheduleEvery:
		next = s.nextEvery(after)
	case scheduleAt:
		next = s.at
		ok = s.at > after && s != Manual()
	case scheduleCron:
		spec := s.cron.Value()
		next, ok = spec.Next(time.UnixMilli(after).Unix())
		next *= 1000
	case scheduleNone, scheduleUnsupported, scheduleAfterCompletion, scheduleUnion: // Next evaluates a union by its parts
		ok = false
	}
	if !ok || next > maxFireMs {
		return time.Time{}
	}
	return time.UnixMilli(next).UTC()
}

// nextEvery returns the smallest at + k*every (k >= 0) that is greater than after. All values are
// in milliseconds.
func (s Schedule) nextEvery(after int64) int64 {
	if after < s.at {
		return s.at
	}
	if s.countsLocalDays() {
		return s.nextLocalDay(after)
	}
	return after + s.every - (after-s.at)%s.every
}

// After returns an iterator over the fire times after t, in order.
func (s Schedule) After(t time.Time) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		for fire := s.Next(t); !fire.IsZero(); fire = s.Next(fire) {
			if !yield(fire) {
				return
			}
		}
	}
}

// Fast reports whether the schedule can fire more often than once a minute. Such jobs are claimed
// ahead of their fire times by default, and keep a shorter history.
func (s Schedule) Fast() bool {
	switch s.kind {
	case scheduleEvery, scheduleAfterCompletion:
		return s.problem == "" && s.every < time.Minute.Milliseconds()
	case scheduleUnion:
		for part := range s.eachPart() {
			if part.Fast() {
				return s.problem == ""
			}
		}
	case scheduleCron:
		if s.problem == "" {
			spec := s.cron.Value()
			return spec.Fast()
		}
	case scheduleNone, scheduleAt, scheduleUnsupported: // at most one fire time
	}
	return false
}

// Period returns the interval of an Every schedule, or 0 for any other schedule.
func (s Schedule) Period() clock.Micros {
	if s.kind != scheduleEvery || s.problem != "" {
		return 0
	}
	return clock.Micros(s.every) * clock.Millisecond
}

// Fixed returns the fire time of an At schedule, or 0 for any other schedule.
func (s Schedule) Fixed() clock.Micros {
	if s.kind != scheduleAt || s.problem != "" {
		return 0
	}
	return clock.Micros(s.at) * clock.Millisecond
}

// Location returns the time zone in which the schedule is evaluated. For a union, it returns the
// zone of the first part that has one.
func (s Schedule) Location() *time.Location {
	for part := range s.eachPart() {
		if part.zone != "" {
			return part.Location()
		}
	}
	if s.zone != "" {
		if loc, bad := timetext.Known(s.zone); bad == nil {
			return loc
		}
	}
	return time.UTC
}

// IsLegacy reports whether only an earlier version accepted the schedule. See [Schedule.Kept].
func (s Schedule) IsLegacy() bool { return s.legacy }

// Malformed reports whether the schedule was created from an invalid argument.
func (s Schedule) Malformed() bool { return s.problem != "" }

// IsInstant reports whether the schedule was created by [At] or [Manual].
func (s Schedule) IsInstant() bool { return s.kind == scheduleAt }
