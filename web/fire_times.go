package web

import (
	"iter"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// afterCompletion reports whether the fire times of s depend on the end of the previous run.
func afterCompletion(s core.Schedule) bool { return s.CompletionInterval() != 0 }

// awaitsCompletion reports whether the job has no next fire time only because a run is active.
func awaitsCompletion(j *core.JobStatus) bool {
	enabled := j.Problem == "" && j.Paused == nil && !j.Finished
	return enabled && afterCompletion(j.Schedule) && j.Next.IsZero()
}

// knownFireTimes yields the job's fire times after t. Only the next one is known for an "after
// completion" schedule.
func knownFireTimes(j *core.JobStatus, t time.Time) iter.Seq[time.Time] {
	if !afterCompletion(j.Schedule) {
		return j.FireTimes(t)
	}
	return func(yield func(time.Time) bool) {
		if j.Next.After(t) {
			yield(j.Next)
		}
	}
}

// firesAt reports whether t is a fire time of s, in which H must be resolved.
func firesAt(s core.Schedule, t time.Time) bool { return s.Next(t.Add(-time.Millisecond)).Equal(t) }

// interval returns how often the i-th job fires, or 0 if it does not repeat. A union has the
// interval of its most frequent part, because the distance between two parts is arbitrary.
func (x *snapshot) interval(i int) time.Duration {
	j := &x.jobs[i]
	if afterCompletion(j.Schedule) {
		return j.Schedule.CompletionInterval()
	}
	parts := j.Schedule.Parts()
	if len(parts) == 1 {
		return x.health[i].Period
	}
	var shortest time.Duration
	for _, part := range parts {
		part = part.For(j.ID)
		first := part.Next(x.now)
		if first.IsZero() {
			continue
		}
		if d := part.Next(first).Sub(first); d > 0 && (shortest == 0 || d < shortest) {
			shortest = d
		}
	}
	return shortest
}

// formatFireTimes formats the first n of the job's times, each in the time zone of the cron schedule
// that causes it. The result is never nil.
func formatFireTimes(j *core.Job, times iter.Seq[time.Time], n int) []explain.FireTime {
	s := j.Schedule.For(j.ID)
	list := explain.FirstTimes(times, n, s.Location())
	for i, t := range list {
		for _, part := range s.Parts() {
			if isCron(part) && firesAt(part, t.UTC) {
				list[i] = explain.NewFireTime(t.UTC, part.Location())
				break
			}
		}
	}
	return list
}

// isCron reports whether one of the [core.Schedule.Parts] of a schedule is a cron schedule.
func isCron(part core.Schedule) bool { return strings.HasPrefix(part.String(), "cron ") }

// zoneOf returns the time zone that the cron schedules in s share. It returns "" if s has no cron
// schedule, or if their zones differ.
func zoneOf(s core.Schedule) string {
	zone := ""
	for _, part := range s.Parts() {
		if !isCron(part) {
			continue
		}
		if zone != "" && zone != part.Location().String() {
			return ""
		}
		zone = part.Location().String()
	}
	return zone
}
