package explain

import (
	"fmt"
	"iter"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A FireTime is a fire time formatted for display.
type FireTime struct {
	UTC   time.Time `json:"utc"`
	Local string    `json:"local"`
	Note  string    `json:"note,omitempty"` // effect of a daylight saving time change on that day
}

// NewFireTime formats t in the given time zone.
func NewFireTime(t time.Time, zone *time.Location) FireTime {
	return FireTime{t, t.In(zone).Format("Mon 2006-01-02 15:04:05.999 MST"), clockChange(t.In(zone))}
}

// FormatFireTime formats a fire time of the job in the time zone of the cron schedule that causes it.
func FormatFireTime(job *core.Job, t time.Time) FireTime { return NewFireTime(t, ZoneAt(job, t)) }

// FormatFireTimes applies [FormatFireTime] to the first n of times. The result is never nil.
func FormatFireTimes(job *core.Job, times iter.Seq[time.Time], n int) []FireTime {
	list := []FireTime{}
	for t := range times {
		if len(list) == n {
			break
		}
		list = append(list, FormatFireTime(job, t))
	}
	return list
}

// clockChange describes how a change of UTC offset, such as daylight saving time, affects t. It
// returns "" if the offset does not change on t's day.
func clockChange(t time.Time) string {
	start, end := t.ZoneBounds()
	begun, ends := offsetChange(start, t), offsetChange(end, t)
	switch {
	case begun > 0 && t.Equal(start):
		_, before := t.Add(-time.Second).Zone()
		return fmt.Sprintf("at the clock change: %s to %s does not exist", t.In(time.FixedZone("", before)).Format("15:04"), t.Format("15:04"))
	case begun < 0 && t.Sub(start) < -begun:
		return "this local time occurs twice; this is the second occurrence"
	case ends < 0 && end.Sub(t) <= -ends:
		return "this local time occurs twice; this is the first occurrence"
	case begun != 0 && sameDay(start, t):
		return "clocks " + describeShift(begun) + " on this day"
	case ends != 0 && sameDay(end, t):
		return "clocks " + describeShift(ends) + " on this day"
	}
	return ""
}

// offsetChange returns how far the clocks in t's zone move forward at the instant at. It returns 0
// if at is zero.
func offsetChange(at, t time.Time) time.Duration {
	if at.IsZero() {
		return 0
	}
	_, before := at.Add(-time.Second).In(t.Location()).Zone()
	_, after := at.In(t.Location()).Zone()
	return time.Duration(after-before) * time.Second
}

// sameDay reports whether at, or the second before it, falls on t's local day. A clock change at
// midnight therefore belongs to both days.
func sameDay(at, t time.Time) bool {
	day := t.Format(time.DateOnly)
	at = at.In(t.Location())
	return at.Format(time.DateOnly) == day || at.Add(-time.Second).Format(time.DateOnly) == day
}

func describeShift(jump time.Duration) string {
	if jump < 0 {
		return "go back " + timetext.Short(-jump)
	}
	return "go forward " + timetext.Short(jump)
}
