package schedule

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/cron"
)

// Words describes the schedule in plain English. It returns "" if the schedule is invalid.
func (s Schedule) Words() string {
	if s.problem != "" {
		return ""
	}
	switch s.kind {
	case scheduleEvery:
		if s.zone != "" {
			return s.describeLocalEvery()
		}
		return describeEvery(s.every, s.at)
	case scheduleAfterCompletion:
		return "every " + cron.PeriodWords(s.every) + ", counted from the end of the previous run"
	case scheduleUnion:
		var parts []string
		for part := range s.eachPart() {
			parts = append(parts, part.Words())
		}
		return strings.Join(parts, "; and ")
	case scheduleCron:
		spec := s.cron.Value()
		if s.unresolvedHash {
			return cron.HashWords(s.expr, &spec) + ", " + describeZone(s.zone)
		}
		return spec.Words() + ", " + describeZone(s.zone)
	case scheduleAt:
		if s == Manual() {
			return "manual runs only"
		}
		return "once, on " + describeInstant(s.at, time.UTC) + ", UTC"
	case scheduleNone, scheduleUnsupported: // nothing to describe
	}
	return ""
}

// describeZone returns the zone's name. It appends the UTC offset to Etc/GMT zones, whose sign is
// inverted: Etc/GMT+5 is five hours behind UTC.
func describeZone(zone string) string {
	if hours, ok := strings.CutPrefix(zone, "Etc/GMT"); ok && len(hours) > 1 {
		return zone + " (UTC" + strings.NewReplacer("+", "-", "-", "+").Replace(hours) + ")"
	}
	return zone
}

// describeEvery describes an interval schedule. It includes the time of day if that is constant,
// because users may not expect "every 24h" to fire at midnight UTC.
func describeEvery(period, anchor int64) string {
	const hour = 3600 * 1000
	text := "every " + cron.PeriodWords(period)
	switch {
	case anchor != 0:
		return text + " from " + describeInstant(anchor, time.UTC) + ", UTC"
	case period%(7*dayMillis) == 0:
		return text + ", on Thursday at 00:00, UTC" // 1 January 1970 was a Thursday
	case period%dayMillis == 0:
		return text + ", at 00:00, UTC"
	case period > hour && dayMillis%period == 0:
		return text + " from 00:00, UTC"
	}
	return text
}

// describeLocalEvery describes an interval whose anchor has a time zone.
func (s Schedule) describeLocalEvery() string {
	period := cron.PeriodWords(s.every)
	if s.every == dayMillis {
		period = "day"
	}
	return "every " + period + " from " + describeInstant(s.at, s.Location()) + ", " + describeZone(s.zone)
}

// describeInstant formats a Unix time in milliseconds. It omits the seconds if they are zero.
func describeInstant(ms int64, zone *time.Location) string {
	t := time.UnixMilli(ms).In(zone)
	clock := "15:04"
	if ms%60_000 != 0 {
		clock = "15:04:05.999"
	}
	return t.Format("Mon 2 Jan 2006 at " + clock)
}

// Caution returns a warning if s is valid but ambiguous, and "" otherwise.
func (s Schedule) Caution() string {
	for part := range s.eachPart() {
		if caution := part.Caution(); caution != "" {
			return caution
		}
	}
	if s.problem != "" || s.kind != scheduleCron || !strings.Contains(s.expr, "?") {
		return ""
	}
	at := strings.LastIndexByte(s.expr, ' ') + 1
	days := s.expr[at:]
	named := s.expr[:at] + cron.FromSunday(days)
	if there := Cron(named, s.zone).Kept(); there.problem != "" || there.cron == s.cron {
		return ""
	}
	return fmt.Sprintf(`the "?" suggests Quartz or AWS syntax, which counts Sunday as 1 and reads %s as %s; write the days by name`, days, cron.FromSunday(days))
}
