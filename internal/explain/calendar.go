package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// DayOff describes the calendar entry that excludes the given time from the job's schedule, for
// example "Fri 2026-12-25 is an excluded date: Christmas, in calendar de". It returns "" if the
// date is not excluded.
//
// Each part of a union applies the dates in its own time zone. DayOff then describes the first
// excluded part that would otherwise fire at that time.
func DayOff(calendars []core.Calendar, job *core.Job, at time.Time) string {
	parts := job.Schedule.Parts()
	if len(parts) == 1 {
		return excludedDate(calendars, job, at.In(job.Schedule.Location()))
	}
	for i, part := range parts {
		text := excludedDate(calendars, job, at.In(part.Location()))
		plain, err := core.ParseSchedule(part.String()) // the text form omits the excluded dates
		if text != "" && err == nil && FiresAt(plain.For(job.ID), Together(job, at)) {
			return fmt.Sprintf("part %d (%s) matches this time, but in %s, %s", i+1, part, part.Location(), text)
		}
	}
	return ""
}

// excludedDate describes the entry of the job's calendars that covers the date of local. It returns
// "" if there is none.
func excludedDate(calendars []core.Calendar, job *core.Job, local time.Time) string {
	for i := range calendars {
		c := &calendars[i]
		off, is := c.On(core.DayOf(local.Date()))
		if !is || !slices.Contains(job.DaysOff, c.Name) {
			continue
		}
		text := local.Format("Mon 2006-01-02") + " is an excluded date: "
		if off.Name != "" {
			text += off.Name + ", "
		}
		return text + "in calendar " + c.Name
	}
	return ""
}
