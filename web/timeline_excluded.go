package web

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// An excludedDay is a day on which a job would fire if a calendar did not exclude it.
type excludedDay struct {
	period // the part of the day within the requested period

	day     core.Day
	name    string         // name of the calendar entry, or of the calendar if the entry has none
	first   time.Time      // first excluded fire time
	zone    *time.Location // time zone of the schedule that first belongs to
	several bool           // whether more than one fire time is excluded
}

// excludedDays maps each calendar name to its dates within some period, and each date to its name.
type excludedDays map[string]map[core.Day]string

// maxExcluded limits the days that are examined per calendar, because one entry can span a thousand
// years.
const maxExcluded = 1000

// excludedBetween returns the calendars' dates between from and to. It adds a day on each side to
// cover all time zones.
func excludedBetween(all []core.Calendar, from, to time.Time) excludedDays {
	excluded := excludedDays{}
	first, last := core.DayOf(from.UTC().Date())-1, core.DayOf(to.UTC().Date())+1
	for _, c := range all {
		days := map[core.Day]string{}
		for _, o := range c.Days {
			for d := max(o.Day, first); d <= min(o.Through(), last) && len(days) < maxExcluded; d++ {
				days[d] = cmp.Or(days[d], o.Name, c.Name)
			}
		}
		if len(days) > 0 {
			excluded[c.Name] = days
		}
	}
	return excluded
}

// of returns the days in p on which the job's calendars exclude at least one fire time.
func (f excludedDays) of(j *core.Job, p period) []excludedDay {
	names := map[core.Day]string{}
	for _, c := range j.DaysOff {
		for d, name := range f[c] {
			names[d] = cmp.Or(names[d], name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	plain, err := core.ParseSchedule(j.Schedule.String()) // the text form omits the excluded dates
	if err != nil {
		return nil
	}
	var list []excludedDay
	for _, d := range slices.Sorted(maps.Keys(names)) {
		excluded := excludedDay{day: d, name: names[d]}
		for _, part := range plain.Parts() {
			excluded.addPart(j, part, p)
		}
		if !excluded.first.IsZero() {
			list = append(list, excluded)
		}
	}
	return list
}

// addPart adds the fire times in p that one part of the job's schedule loses on the day, which
// begins and ends in the time zone of that part. The part must not have excluded dates.
func (e *excludedDay) addPart(j *core.Job, part core.Schedule, p period) {
	zone := part.Location()
	day := period{explain.Later(e.day.In(zone), p.from), earlier((e.day + 1).In(zone), p.to)}
	whole := j.Schedule.For(j.ID)
	isUnion := len(whole.Parts()) > 1
	plain := *j
	plain.Schedule = part
	for t := range plain.FireTimes(day.from.Add(-time.Millisecond)) {
		if !day.has(t) {
			return
		}
		if isUnion && explain.FiresAt(whole, t) { // another part fires then, on a different date in its zone
			continue
		}
		e.add(t, zone, day)
		if e.several {
			return
		}
	}
}

// add adds one excluded fire time, which lies in the given day of the given zone.
func (e *excludedDay) add(t time.Time, zone *time.Location, day period) {
	if e.first.IsZero() {
		e.period = day
	} else {
		e.period = period{earlier(e.from, day.from), explain.Later(e.to, day.to)}
		e.several = e.several || !t.Equal(e.first)
	}
	if e.first.IsZero() || t.Before(e.first) {
		e.first = t
		e.zone = zone
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// shownExcluded is the maximum number of excluded dates listed with a job's next fire times.
const shownExcluded = 10

// excludedAmong returns the job's excluded dates from the time from up to the last fire time in
// ahead, or for one year if ahead is empty. Each result is the day's first excluded fire time, with
// the day's name as its note.
func excludedAmong(j *core.Job, all []core.Calendar, from time.Time, ahead []explain.FireTime) []explain.FireTime {
	to := from.AddDate(1, 0, 0)
	if len(ahead) > 0 {
		to = ahead[len(ahead)-1].UTC
	}
	list := []explain.FireTime{}
	for _, d := range excludedBetween(all, from, to).of(j, period{from, to}) {
		if len(list) == shownExcluded {
			break
		}
		t := explain.NewFireTime(d.first, d.zone)
		t.Note = d.name
		list = append(list, t)
	}
	return list
}

// A commonDayOff is an excluded date that the timeline shows once for all affected jobs.
type commonDayOff struct {
	Day  core.Day  `json:"day"`
	Name string    `json:"name"`
	From time.Time `json:"from"` // earliest start of the day in the jobs' time zones
	To   time.Time `json:"to"`
	Jobs int       `json:"jobs"` // number of jobs that would otherwise fire on that day
}

// addExcluded adds one job's excluded dates to the timeline's totals.
func (d *dayResponse) addExcluded(excluded []excludedDay) {
	for _, f := range excluded {
		i := slices.IndexFunc(d.Off, func(o commonDayOff) bool { return o.Day == f.day && o.Name == f.name })
		if i < 0 {
			i = len(d.Off)
			d.Off = append(d.Off, commonDayOff{f.day, f.name, f.from, f.to, 0})
		}
		o := &d.Off[i]
		o.From, o.To, o.Jobs = earlier(o.From, f.from), explain.Later(o.To, f.to), o.Jobs+1
	}
}

// addExcluded adds a marker for each excluded date.
func (l *lane) addExcluded(excluded []excludedDay) {
	for _, f := range excluded {
		g := marker{Fire: f.first, End: f.first, Kind: "off", Text: f.name}
		if f.several {
			g.End = f.to
		}
		l.Signs = append(l.Signs, g)
	}
}
