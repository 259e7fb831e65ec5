package request

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// newCalendarRefresh returns a request that updates a job's excluded dates from its calendars.
func newCalendarRefresh(id string) *Request {
	return NewForJob("update the excluded dates of", id, func(spec *jobdef.Spec, _ *step.State) (step.Event, error) {
		return step.Event{Type: step.EventPut, Job: &spec.Job, Source: step.SourceOf(spec)}, nil
	})
}

// resolveDays sets the excluded dates of each job that the request puts.
func (req *Request) resolveDays() error {
	for i := range req.Events {
		event := &req.Events[i]
		if event.Job == nil {
			continue
		}
		j, err := req.calendars.Resolve(event.Job, req.Assumed)
		if err != nil {
			return err
		}
		event.Job = j
	}
	return nil
}

// recheckCalendars refreshes the excluded dates of jobs that were just put, if one of their
// calendars changed concurrently.
func (c *Client) recheckCalendars(ctx context.Context, requests ...*Request) error {
	usesCalendars := func(event step.Event) bool { return event.Job != nil && len(event.Job.DaysOff) > 0 }
	var looked *CalendarCache // the last cache checked; requests in a batch share one cache
	changed := false
	for _, req := range requests {
		if req.Err != nil || !slices.ContainsFunc(req.Events, usesCalendars) {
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
		if err := c.Do(ctx, newCalendarRefresh(req.Id)); err != nil && !errors.Is(err, errs.ErrNotFound) {
			return err
		}
	}
	return nil
}

// A CalendarCache reads calendars for requests that put jobs. It reads each calendar only once.
type CalendarCache struct {
	get   func(storetype.GetQuery) ([]storetype.Record, error)
	known map[string]knownCalendar
}

// A knownCalendar is a cached calendar and the version of its record.
type knownCalendar struct {
	version uint64
	days    []jobtype.DayOff
}

// NewCalendarCache returns an empty cache that reads with ctx.
func (c *Client) NewCalendarCache(ctx context.Context) *CalendarCache {
	return &CalendarCache{get: func(q storetype.GetQuery) ([]storetype.Record, error) { return c.store.Get(ctx, q) }}
}

func calendarKeys(names []string) []string {
	return format.ConvertAll(names, func(name string) string { return keyspace.CalendarPrefix + name })
}

// Resolve returns the job with the dates of its calendars excluded. It looks in assumed for
// calendars that are not stored.
func (c *CalendarCache) Resolve(j *jobdef.Job, assumed []jobtype.Calendar) (*jobdef.Job, error) {
	if len(j.DaysOff) == 0 && j.FireSchedule().Exclusions().Empty() {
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
	resolved.Schedule = jobtype.Schedule(j.FireSchedule().Excluding(off))
	return &resolved, nil
}

// load reads the missing calendars into the cache.
func (c *CalendarCache) load(missing []string, assumed []jobtype.Calendar) error {
	if len(missing) == 0 {
		return nil
	}
	recs, err := c.get(storetype.GetQuery{Keys: calendarKeys(missing), Spec: true})
	if err != nil {
		return err
	}
	if c.known == nil {
		c.known = map[string]knownCalendar{}
	}
	for i, name := range missing {
		k := slices.IndexFunc(assumed, func(a jobtype.Calendar) bool { return a.Name == name })
		if k >= 0 && recs[i].Version == 0 {
			c.known[name] = knownCalendar{version: 1, days: assumed[k].Days}
			continue
		}
		if recs[i].Version == 0 {
			return &storetype.FieldError{
				Field:   "days_off",
				Problem: fmt.Sprintf("calendar %q does not exist", name),
				Remedy:  `to create it, run "belfry calendar put ` + name + ` FILE"`,
			}
		}
		calendar, err := DecodeCalendar(&recs[i])
		if err != nil {
			return err
		}
		c.known[name] = knownCalendar{recs[i].Version, calendar.Days}
	}
	return nil
}

// changed reports whether any cached calendar has changed in the store since it was read.
func (c *CalendarCache) changed() (bool, error) {
	if len(c.known) == 0 {
		return false, nil
	}
	names := slices.Sorted(maps.Keys(c.known))
	recs, err := c.get(storetype.GetQuery{Keys: calendarKeys(names)})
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

// DecodeCalendar decodes the record of a calendar.
func DecodeCalendar(r *storetype.Record) (jobtype.Calendar, error) {
	var c jobtype.Calendar
	if err := json.Unmarshal(r.Spec, &c); err != nil {
		return c, fmt.Errorf("decode %s: %w", r.Key, err)
	}
	return c, nil
}

// RefreshExcludedDates copies the stored dates of a calendar into the jobs that use it, and returns the
// number of jobs updated.
func (c *Client) RefreshExcludedDates(ctx context.Context, calendar string) (jobs int, err error) {
	users, err := c.JobsUsingCalendar(ctx, calendar)
	if err != nil {
		return 0, err
	}
	for page := range slices.Chunk(users, PutPage) {
		requests := format.ConvertAll(page, func(j *jobdef.Job) *Request { return newCalendarRefresh(j.ID) })
		if err := c.DoAll(ctx, requests, false); err != nil {
			return jobs, err
		}
		for _, req := range requests {
			if req.Err != nil && !errors.Is(req.Err, errs.ErrNotFound) {
				return jobs, req.Err
			}
			jobs++
		}
	}
	return jobs, nil
}

// JobsUsingCalendar returns the ID, queue and handler of each job that uses the named calendar,
// whatever the access in ctx.
func (c *Client) JobsUsingCalendar(ctx context.Context, name string) (jobs []*jobdef.Job, err error) {
	move, err := c.client.CurrentMove(ctx)
	if move.Gone() {
		return nil, move.MigratedError()
	}
	if err != nil {
		return nil, err
	}
	for page, err := range storeio.JobPages(ctx, c.store, storetype.ListQuery{Prefix: keyspace.JobPrefix}, true) {
		if err != nil {
			return nil, fmt.Errorf("list jobs: %w", err)
		}
		for i := range page {
			if strings.Contains(page[i].Key, keyspace.TaskMark) {
				continue
			}
			state, spec := step.DecodeRecord(&page[i])
			if spec != nil && state.Mode != step.ModeDeleted && slices.Contains(spec.DaysOff, name) {
				jobs = append(jobs, &jobdef.Job{ID: spec.ID, Queue: spec.Queue, Handler: spec.Handler})
			}
		}
	}
	return jobs, nil
}
