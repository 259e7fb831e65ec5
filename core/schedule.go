package core

import (
	"iter"
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
)

// A Schedule determines the fire times of a job. Create one with [Every], [Cron], [At], [Union],
// [AfterCompletion], [Manual] or [ParseSchedule]. The zero Schedule is invalid.
//
// A Schedule is an immutable value that can be copied, shared and compared with ==. Job files, the
// command line and the store all use the text format returned by [Schedule.String]. Fire times are
// whole milliseconds in UTC, in the years 1970 to 9999.
//
// The constructors do not return errors, so that a [Job] can be written as a single literal.
// Given an invalid argument, they return a Schedule that never fires. [Schedule.Err] and
// [Scheduler.Put] report the error.
type Schedule struct{ inner schedule.Schedule }

// Every returns a schedule that fires at intervals of d, counted from 1970-01-01T00:00:00Z. For
// example, Every(5*time.Minute) fires at :00, :05, :10 and so on, regardless of when the job was
// created. Use [Schedule.From] to count from a different time. The interval must be a whole number
// of milliseconds and at least 10ms.
//
// The schedule measures elapsed time and ignores time zones. Use [Cron] for a local time such as
// "daily at 09:00".
func Every(d time.Duration) Schedule { return Schedule{schedule.Every(d)} }

// Cron returns a schedule that follows a cron expression.
//
// An IANA time zone is required. Pass it as the zone argument, or include it in the expression, as
// in "TZ=Asia/Seoul 0 9 * * *" or "0 9 * * * Asia/Seoul". The zone "Local" is rejected because pods
// may run in different time zones.
//
// An expression has five fields: minute, hour, day of month, month and day of week. To specify
// seconds, add a sixth field at the front. Shorthands such as "@daily" are also accepted. If you
// restrict both the day of month and the day of week, the schedule fires on days that match either
// field.
//
// Fields accept names, lists, steps and ranges, including ranges that wrap around, such as
// "FRI-MON". They also accept these special forms:
//   - "L" is the last day of the month, and "L-3" is three days earlier.
//   - "LW" is the last weekday of the month, and "15W" is the weekday nearest the 15th.
//   - "5L" is the last Friday of the month, and "5#2" is the second Friday.
//   - "H" is a value derived from a hash of the job's ID.
//
// Two rules apply when the clocks change for daylight saving time:
//   - If the change skips the scheduled time, the schedule fires once, at the moment of the change.
//   - If the change repeats the scheduled time, the schedule fires only at the first occurrence.
//
// These rules do not apply if the hour field is "*" or has a step. In that case, the schedule fires
// whenever the local clock matches the expression.
//
// See docs/guides/schedules.md for details.
func Cron(expr, zone string) Schedule { return Schedule{schedule.Cron(expr, zone)} }

// At returns a one-off schedule that fires at t. The time t must be in the years 1970 to 9999, and
// is rounded up to a whole millisecond.
func At(t time.Time) Schedule { return Schedule{schedule.At(t)} }

// Union returns a schedule that fires whenever one of the given schedules fires. A time that several
// of them share fires once. Each schedule keeps its own time zone, in which [Job.DaysOff] applies to
// it.
//
// A union can combine up to 16 schedules created by [Every], [Cron] or [At]. Union flattens nested
// unions and drops duplicates, and the union of one schedule is that schedule.
func Union(schedules ...Schedule) Schedule {
	return Schedule{schedule.Union(convertAll(schedules, func(s Schedule) schedule.Schedule { return s.inner })...)}
}

// AfterCompletion returns a schedule that fires d after the job's previous run has ended. This is
// also called a fixed delay. The interval must be a whole number of milliseconds and at least 10ms.
//
// A new job runs immediately, or at [Job.NotBefore]. Every run restarts the interval, whatever its
// outcome and even if [Scheduler.RunNow] started it. A run with retries ends with its last attempt,
// and a lost run ends when belfry detects the loss. A job that is resumed runs immediately if its
// interval has passed.
//
// The fire times are not known in advance, so [Schedule.Next] returns none. [JobStatus.Next] holds
// the job's next fire time, except while a run is active.
func AfterCompletion(d time.Duration) Schedule { return Schedule{schedule.AfterCompletion(d)} }

// Manual returns a schedule without fire times. A job with this schedule runs only on request, for
// example through [Scheduler.RunNow].
//
// A manual schedule is stored as a one-off schedule for the end of the year 9999, because every
// version of belfry can read that format.
func Manual() Schedule { return Schedule{schedule.Manual()} }

// ParseSchedule parses a schedule in one of these formats:
//
//	every 5s
//	every 1d
//	every 1h from 2026-01-02T03:04:05Z
//	every 5m after completion
//	cron 0 9 * * MON-FRI Asia/Seoul
//	cron */15 9-16 * * MON-FRI Europe/Paris; every 1h
//	at 2026-01-02T03:04:05Z
//	at 2026-12-24 18:00 Europe/Paris
//	manual
//
// An interval has the units of [time.ParseDuration], "d" (24 hours) or "w" (7 days). Semicolons
// separate the parts of a [Union]. A cron expression or a local time must be followed by a time
// zone. A cron expression may contain the hash placeholder H (see [Schedule.For]). If the text is
// invalid, the error is a [*FieldError].
func ParseSchedule(text string) (Schedule, error) {
	s, err := schedule.Parse(text)
	return Schedule{s}, err
}

// From returns a copy of s whose first fire time is t. If the schedule's interval is d, the copy
// fires at t, t+d, t+2d and so on.
//
// If t is in a named time zone from [time.LoadLocation], an interval of whole days keeps the local time
// of day when the clocks change, and [Job.DaysOff] counts in that zone. For a fixed interval, use t.UTC().
//
// From is valid only for a schedule created by [Every]. The time t must be in the years 1970 to
// 9999. From rounds t up to a whole millisecond.
func (s Schedule) From(t time.Time) Schedule { return Schedule{s.inner.From(t)} }

// For returns a copy of s for the job with the given ID. In a cron expression, it replaces each
// hash placeholder H with a value derived from the ID. Every pod and every version of belfry
// derives the same value. A schedule without H is returned unchanged.
func (s Schedule) For(id string) Schedule { return Schedule{s.inner.For(id)} }

// Kept returns a copy of s that is exempt from validation rules added by newer versions of belfry.
// The copy is valid if an earlier version accepted s. Call Kept on stored schedules, so that
// existing jobs keep firing after an upgrade.
//
// [Scheduler.Put] grants the same exemption only to an existing job whose schedule is unchanged.
func (s Schedule) Kept() Schedule { return Schedule{s.inner.Kept()} }

// Err returns a [*FieldError] if the schedule is invalid, and nil otherwise.
//
// Err treats a cron expression as invalid while it contains the hash placeholder H, whose value
// depends on the job's ID. To replace H with its value, call [Schedule.For] before Err.
func (s Schedule) Err() error { return s.inner.Err() }

// Next returns the first fire time after t, in UTC. For cron expressions, it searches at most 41
// years ahead. Next does not allocate.
//
// Next returns the zero time in these cases:
//   - The schedule is invalid.
//   - The schedule has no more fire times, or was created by [AfterCompletion].
//   - The cron expression contains the hash placeholder H. Call [Schedule.For] first to replace H.
func (s Schedule) Next(t time.Time) time.Time { return s.inner.Next(t) }

// After returns an iterator over the fire times after t, in order. For [Every] and [Cron]
// schedules, the sequence continues until the year 9999, so the caller must break out of the loop.
func (s Schedule) After(t time.Time) iter.Seq[time.Time] { return s.inner.After(t) }

// Parts returns the schedules that a [Union] combines. For any other schedule, and for an invalid
// union, it returns only s.
func (s Schedule) Parts() []Schedule {
	return convertAll(s.inner.Parts(), func(part schedule.Schedule) Schedule { return Schedule{part} })
}

// CompletionInterval returns the interval of an [AfterCompletion] schedule, or 0 for any other
// schedule.
func (s Schedule) CompletionInterval() time.Duration { return s.inner.CompletionInterval().Duration() }

// Location returns the schedule's time zone, or that of the first part of a [Union] that has one. It
// returns UTC if there is none.
func (s Schedule) Location() *time.Location { return s.inner.Location() }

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
func (s Schedule) Words() string { return s.inner.Words() }

// Caution returns a warning if s is valid but ambiguous, and "" otherwise. Show the warning to the
// user who defines the job.
//
// A cron expression is ambiguous if it contains both "?" and numeric weekdays. The "?" suggests
// that the expression was written for Quartz or AWS, where Sunday is day 1. In belfry, Sunday is
// day 0 or 7.
func (s Schedule) Caution() string { return s.inner.Caution() }

// String returns the schedule in the format accepted by [ParseSchedule]. It returns "" for the zero
// Schedule. The text of an invalid schedule is suitable only for display.
func (s Schedule) String() string { return s.inner.String() }

// MarshalText returns the same text as [Schedule.String]. If the schedule is invalid, it returns
// the error that [ParseSchedule] would return.
func (s Schedule) MarshalText() ([]byte, error) { return s.inner.MarshalText() }

// UnmarshalText parses text into s. If parsing fails, UnmarshalText returns an error and leaves s
// unchanged.
//
// To keep stored jobs readable, UnmarshalText accepts any schedule that was valid in an earlier
// version of belfry. If that schedule breaks the current rules, [Schedule.Err] reports the problem.
func (s *Schedule) UnmarshalText(text []byte) error { return s.inner.UnmarshalText(text) }

// MarshalBinary encodes the schedule for another process. Unlike [Schedule.MarshalText], it
// includes the excluded dates, and it also encodes an invalid schedule.
func (s Schedule) MarshalBinary() ([]byte, error) { return s.inner.MarshalBinary() }

// UnmarshalBinary decodes the result of MarshalBinary.
func (s *Schedule) UnmarshalBinary(b []byte) error { return s.inner.UnmarshalBinary(b) }
