package web

import (
	"iter"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// afterCompletion reports whether the fire times of s depend on the end of the previous run.
func afterCompletion(s core.Schedule) bool { return s.CompletionInterval() != 0 }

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

// interval returns how often the i-th job fires, or 0 if it does not repeat. A union has the
// interval of its most frequent part, because the distance between two parts is arbitrary.
func (x *snapshot) interval(i int) time.Duration {
	j := &x.Jobs[i]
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
		first := part.Next(x.Now)
		if first.IsZero() {
			continue
		}
		if d := part.Next(first).Sub(first); d > 0 && (shortest == 0 || d < shortest) {
			shortest = d
		}
	}
	return shortest
}

// zoneOf returns the time zone that the parts of s name. It returns "" if they name none, or several.
func zoneOf(s core.Schedule) string {
	if len(explain.Zones(s)) != 1 {
		return ""
	}
	return s.Location().String()
}
