package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
)

// newCalendarRefresh returns a request that updates a job's excluded dates from its calendars.
func newCalendarRefresh(id string) *request {
	return newJobRequest("update the excluded dates of", id, func(spec *jobdef.Spec, _ *step.State) (step.Event, error) {
		return step.Event{Type: step.EventPut, Job: &spec.Job, Source: step.SourceOf(spec)}, nil
	})
}

// resolveDays sets the excluded dates of each job that the request puts.
func (req *request) resolveDays() error {
	for i := range req.events {
		event := &req.events[i]
		if event.Job == nil {
			continue
		}
		j, err := req.calendars.resolve(event.Job, req.assumed)
		if err != nil {
			return err
		}
		event.Job = j
	}
	return nil
}

// recheckCalendars refreshes the excluded dates of jobs that were just put, if one of their
// calendars changed concurrently.
func (s *Scheduler) recheckCalendars(ctx context.Context, requests ...*request) error {
	usesCalendars := func(event step.Event) bool { return event.Job != nil && len(event.Job.DaysOff) > 0 }
	var looked *calendarCache // the last cache checked; requests in a batch share one cache
	changed := false
	for _, req := range requests {
		if req.err != nil || !slices.ContainsFunc(req.events, usesCalendars) {
			continue
		}
		if req.calendars != looked {
			var err error
			changed, err = req.calendars.changed()
			if err != nil {
				return err
			}
			looked = req.calendars
		}
		if !changed {
			continue
		}
		if err := s.request(ctx, newCalendarRefresh(req.id)); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	return nil
}

// A calendarCache reads calendars for requests that put jobs. It reads each calendar only once.
type calendarCache struct {
	get   func(GetQuery) ([]Record, error)
	known map[string]knownCalendar
}

// A knownCalendar is a cached calendar and the version of its record.
type knownCalendar struct {
	version uint64
	days    []DayOff
}

func (s *Scheduler) newCalendars(ctx context.Context) *calendarCache {
	return &calendarCache{get: func(q GetQuery) ([]Record, error) { return s.store.Get(ctx, q) }}
}

func calendarKeys(names []string) []string {
	return convertAll(names, func(name string) string { return keyspace.CalendarPrefix + name })
}

// resolve returns the job with the dates of its calendars excluded. It looks in assumed for
// calendars that are not stored.
func (c *calendarCache) resolve(j *jobdef.Job, assumed []Calendar) (*jobdef.Job, error) {
	if len(j.DaysOff) == 0 && j.Schedule.Exclusions().Empty() {
		return j, nil
	}
	missing := slices.DeleteFunc(slices.Clone(j.DaysOff), func(name string) bool { return c.known[name].version != 0 })
	if err := c.load(missing, assumed); err != nil {
		return nil, err
	}

	var all []schedule.DayRange
	for _, name := range j.DaysOff {
		for _, off := range c.known[name].days {
			all = append(all, schedule.DayRange{Day: schedule.Day(off.Day), Last: schedule.Day(off.Last)})
		}
	}
	off, err := schedule.MergeDays(all)
	if err != nil {
		return nil, err
	}
	resolved := *j
	resolved.Schedule = j.Schedule.Excluding(off)
	return &resolved, nil
}

// load reads the missing calendars into the cache.
func (c *calendarCache) load(missing []string, assumed []Calendar) error {
	if len(missing) == 0 {
		return nil
	}
	recs, err := c.get(GetQuery{Keys: calendarKeys(missing), Spec: true})
	if err != nil {
		return err
	}
	if c.known == nil {
		c.known = map[string]knownCalendar{}
	}
	for i, name := range missing {
		k := slices.IndexFunc(assumed, func(a Calendar) bool { return a.Name == name })
		if k >= 0 && recs[i].Version == 0 {
			c.known[name] = knownCalendar{version: 1, days: assumed[k].Days}
			continue
		}
		if recs[i].Version == 0 {
			return &FieldError{
				Field:   "days_off",
				Problem: fmt.Sprintf("calendar %q does not exist", name),
				Remedy:  `to create it, run "belfry calendar put ` + name + ` FILE"`,
			}
		}
		calendar, err := decodeCalendar(&recs[i])
		if err != nil {
			return err
		}
		c.known[name] = knownCalendar{recs[i].Version, calendar.Days}
	}
	return nil
}

// changed reports whether any cached calendar has changed in the store since it was read.
func (c *calendarCache) changed() (bool, error) {
	if len(c.known) == 0 {
		return false, nil
	}
	names := slices.Sorted(maps.Keys(c.known))
	recs, err := c.get(GetQuery{Keys: calendarKeys(names)})
	if err != nil {
		return false, err
	}
	for i, name := range names {
		if recs[i].Version != c.known[name].version {
			return true, nil
		}
	}
	return false, nil
}
