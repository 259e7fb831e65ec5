package jobtype

import (
	"iter"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/schedule"
)

// A Schedule determines the fire times of a job. Create one with core.Every, core.Cron, core.At, core.Union,
// core.AfterCompletion, core.Manual or core.ParseSchedule. The zero Schedule is invalid.
//
// A Schedule is an immutable value that can be copied, shared and compared with ==. Job files, the
// command line and the store all use the text format returned by [Schedule.String]. Fire times are
// whole milliseconds in UTC, in the years 1970 to 9999.
//
// The constructors do not return errors, so that a [Job] can be written as a single literal.
// Given an invalid argument, they return a Schedule that never fires. [Schedule.Err] and
// core.Scheduler.Put report the error.
type Schedule schedule.Schedule

// From returns a copy of s whose first fire time is t. If the schedule's interval is d, the copy
// fires at t, t+d, t+2d and so on.
//
// If t is in a named time zone from [time.LoadLocation], an interval of whole days keeps the local time
// of day when the clocks change, and [Job.DaysOff] counts in that zone. For a fixed interval, use t.UTC().
//
// From is valid only for a schedule created by core.Every. The time t must be in the years 1970 to
// 9999. From rounds t up to a whole millisecond.
func (s Schedule) From(t time.Time) Schedule { return Schedule(schedule.Schedule(s).From(t)) }

// For returns a copy of s for the job with the given ID. In a cron expression, it replaces each
// hash placeholder H with a value derived from the ID. Every pod and every version of belfry
// derives the same value. A schedule without H is returned unchanged.
func (s Schedule) For(id string) Schedule { return Schedule(schedule.Schedule(s).For(id)) }

// Kept returns a copy of s that is exempt from validation rules added by newer versions of belfry.
// The copy is valid if an earlier version accepted s. Call Kept on stored schedules, so that
// existing jobs keep firing after an upgrade.
//
// core.Scheduler.Put grants the same exemption only to an existing job whose schedule is unchanged.
func (s Schedule) Kept() Schedule { return Schedule(schedule.Schedule(s).Kept()) }

// Err returns a [*storetype.FieldError] if the schedule is invalid, and nil otherwise.
//
// Err treats a cron expression as invalid while it contains the hash placeholder H, whose value
// depends on the job's ID. To replace H with its value, call [Schedule.For] before Err.
func (s Schedule) Err() error { return schedule.Schedule(s).Err() }

// Next returns the first fire time after t, in UTC. For cron expressions, it searches at most 41
// years ahead. Next does not allocate.
//
// Next returns the zero time in these cases:
//   - The schedule is invalid.
//   - The schedule has no more fire times, or was created by core.AfterCompletion.
//   - The cron expression contains the hash placeholder H. Call [Schedule.For] first to replace H.
func (s Schedule) Next(t time.Time) time.Time { return schedule.Schedule(s).Next(t) }

// After returns an iterator over the fire times after t, in order. For core.Every and core.Cron
// schedules, the sequence continues until the year 9999, so the caller must break out of the loop.
func (s Schedule) After(t time.Time) iter.Seq[time.Time] { return schedule.Schedule(s).After(t) }

// Parts returns the schedules that a core.Union combines. For any other schedule, and for an invalid
// union, it returns only s.
func (s Schedule) Parts() []Schedule {
	return format.ConvertAll(schedule.Schedule(s).Parts(), func(part schedule.Schedule) Schedule { return Schedule(part) })
}

// CompletionInterval returns the interval of an core.AfterCompletion schedule, or 0 for any other
// schedule.
func (s Schedule) CompletionInterval() time.Duration {
	return schedule.Schedule(s).CompletionInterval().Duration()
}

// Location returns the schedule's time zone, or that of the first part of a core.Union that has one. It
// returns UTC if there is none.
func (s Schedule) Location() *time.Location { return schedule.Schedule(s).Location() }

// Words describes the schedule in plain English, for example:
//
//	every 5 minutes
//	at 09:00, Monday to Friday, Europe/Paris
//	at 18:00, on the last day of the month, UTC
//	once, on Thu 24 Dec 2026 at 17:00, UTC
//	manual runs only
//
// The description is for display and may change between versions. Use [Schedule.String] for a
// format that can be stored. If a cron expression contains H and you want the times for a specific
// job, call s.For(id).Words(). Words returns "" for an invalid schedule.
func (s Schedule) Words() string { return schedule.Schedule(s).Words() }

// Caution returns a warning if s is valid but ambiguous, and "" otherwise. Show the warning to the
// user who defines the job.
//
// A cron expression is ambiguous if it contains both "?" and numeric weekdays. The "?" suggests
// that the expression was written for Quartz or AWS, where Sunday is day 1. In belfry, Sunday is
// day 0 or 7.
func (s Schedule) Caution() string { return schedule.Schedule(s).Caution() }

// String returns the schedule in the format accepted by core.ParseSchedule. It returns "" for the zero
// Schedule. The text of an invalid schedule is suitable only for display.
func (s Schedule) String() string { return schedule.Schedule(s).String() }

// MarshalText returns the same text as [Schedule.String]. If the schedule is invalid, it returns
// the error that core.ParseSchedule would return.
func (s Schedule) MarshalText() ([]byte, error) { return schedule.Schedule(s).MarshalText() }

// UnmarshalText parses text into s. If parsing fails, UnmarshalText returns an error and leaves s
// unchanged.
//
// To keep stored jobs readable, UnmarshalText accepts any schedule that was valid in an earlier
// version of belfry. If that schedule breaks the current rules, [Schedule.Err] reports the problem.
func (s *Schedule) UnmarshalText(text []byte) error {
	return (*schedule.Schedule)(s).UnmarshalText(text)
}

// MarshalBinary encodes the schedule for another process. Unlike [Schedule.MarshalText], it
// includes the excluded dates, and it also encodes an invalid schedule.
func (s Schedule) MarshalBinary() ([]byte, error) { return schedule.Schedule(s).MarshalBinary() }

// UnmarshalBinary decodes the result of MarshalBinary.
func (s *Schedule) UnmarshalBinary(b []byte) error { return (*schedule.Schedule)(s).UnmarshalBinary(b) }
