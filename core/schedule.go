package core

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Schedule determines the fire times of a job. Create one with [Every], [Cron], [At], [Union],
// [AfterCompletion], [Manual] or [ParseSchedule]. Given an invalid argument, the constructors return
// a Schedule for which [Scheduler.Put] reports the error. See [jobtype.Schedule].
type Schedule = jobtype.Schedule

// Every returns a schedule that fires at intervals of d, counted from 1970-01-01T00:00:00Z. For
// example, Every(5*time.Minute) fires at :00, :05, :10 and so on, regardless of when the job was
// created. Use [jobtype.Schedule.From] to count from a different time. The interval must be a whole number
// of milliseconds and at least 10ms.
//
// The schedule measures elapsed time and ignores time zones. Use [Cron] for a local time such as
// "daily at 09:00".
func Every(d time.Duration) Schedule { return Schedule(schedule.Every(d)) }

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
func Cron(expr, zone string) Schedule { return Schedule(schedule.Cron(expr, zone)) }

// At returns a one-off schedule that fires at t. The time t must be in the years 1970 to 9999, and
// is rounded up to a whole millisecond.
func At(t time.Time) Schedule { return Schedule(schedule.At(t)) }

// Union returns a schedule that fires whenever one of the given schedules fires. A time that several
// of them share fires once. Each schedule keeps its own time zone, in which [jobtype.Job.DaysOff] applies to
// it.
//
// A union can combine up to 16 schedules created by [Every], [Cron] or [At]. Union flattens nested
// unions and drops duplicates, and the union of one schedule is that schedule.
func Union(schedules ...Schedule) Schedule {
	return Schedule(schedule.Union(format.ConvertAll(schedules, func(s Schedule) schedule.Schedule { return schedule.Schedule(s) })...))
}

// AfterCompletion returns a schedule that fires d after the job's previous run has ended. This is
// also called a fixed delay. The interval must be a whole number of milliseconds and at least 10ms.
//
// A new job runs immediately, or at [jobtype.Job.NotBefore]. Every run restarts the interval, whatever its
// outcome and even if [Scheduler.RunNow] started it. A run with retries ends with its last attempt,
// and a lost run ends when belfry detects the loss. A job that is resumed runs immediately if its
// interval has passed.
//
// The fire times are not known in advance, so [jobtype.Schedule.Next] returns none. [JobStatus.Next] holds
// the job's next fire time, except while a run is active.
func AfterCompletion(d time.Duration) Schedule { return Schedule(schedule.AfterCompletion(d)) }

// Manual returns a schedule without fire times. A job with this schedule runs only on request, for
// example through [Scheduler.RunNow].
//
// A manual schedule is stored as a one-off schedule for the end of the year 9999, because every
// version of belfry can read that format.
func Manual() Schedule { return Schedule(schedule.Manual()) }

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
// zone. A cron expression may contain the hash placeholder H (see [jobtype.Schedule.For]). If the text is
// invalid, the error is a [*FieldError].
func ParseSchedule(text string) (Schedule, error) {
	s, err := schedule.Parse(text)
	return Schedule(s), err
}
