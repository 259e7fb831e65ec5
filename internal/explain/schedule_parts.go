package explain

import (
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// OneOff returns the fire time of a one-off schedule. ok is false for any other schedule, including
// a union of one-off times.
func OneOff(s core.Schedule) (at time.Time, ok bool) {
	text, ok := strings.CutPrefix(s.String(), "at ")
	at, err := time.Parse(time.RFC3339Nano, text)
	return at, ok && err == nil
}

// CronOf returns the expression and time zone of one part of a schedule. ok is false unless the
// part is a cron schedule.
func CronOf(part core.Schedule) (expr, zone string, ok bool) {
	text, ok := strings.CutPrefix(part.String(), "cron ")
	at := strings.LastIndexByte(text, ' ')
	if !ok || at < 0 {
		return "", "", false
	}
	return text[:at], text[at+1:], true
}

// StartOf returns the text after "from" in one part of a schedule, or "" unless the part is an interval
// with a start.
func StartOf(part core.Schedule) string {
	_, start, _ := strings.Cut(part.String(), " from ")
	return start
}

// NamedZone returns the time zone that one part of a schedule names, or "".
func NamedZone(part core.Schedule) string {
	if _, zone, isCron := CronOf(part); isCron {
		return zone
	}
	if zone := part.Location(); zone != time.UTC {
		return zone.String()
	}
	return ""
}

// Zones returns the distinct time zones that the parts of s name.
func Zones(s core.Schedule) []string {
	var zones []string
	for _, part := range s.Parts() {
		if zone := NamedZone(part); zone != "" && !slices.Contains(zones, zone) {
			zones = append(zones, zone)
		}
	}
	return zones
}

// FiresAt reports whether t is a fire time of s, in which H must be resolved.
func FiresAt(s core.Schedule, t time.Time) bool { return s.Next(t.Add(-time.Millisecond)).Equal(t) }

// ZoneAt returns the time zone of the job's first part that has one and fires at t. If there is none,
// it returns the location of the whole schedule.
func ZoneAt(job *core.Job, t time.Time) *time.Location {
	s := job.Schedule.For(job.ID)
	for _, part := range s.Parts() {
		if NamedZone(part) != "" && FiresAt(part, t) {
			return part.Location()
		}
	}
	return s.Location()
}
