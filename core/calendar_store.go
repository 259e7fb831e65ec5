package core

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// Each job definition stores a copy of its calendars' dates. All pods therefore use the same dates,
// and a state transition needs only the job's own record.
//
// PutCalendar writes the calendar and then updates the jobs that use it. Put writes the job and
// then checks whether its calendars have changed. If the two calls race, at least one of them sees
// the other's write.

// PutCalendar creates or replaces a calendar. It then updates the excluded dates of every job that
// uses the calendar, and returns the number of jobs updated. Runs that are already due are not
// affected. If PutCalendar fails partway, call it again to update the remaining jobs.
func (s *Scheduler) PutCalendar(ctx context.Context, c Calendar) (jobs int, err error) {
	fail := func(err error) (int, error) { return jobs, fmt.Errorf("put calendar %q: %w", c.Name, err) }
	if err := c.Validate(); err != nil {
		return fail(err)
	}
	if ctx, err = s.authorizeCalendar(ctx, c.Name); err != nil {
		return fail(err)
	}
	c.Days = c.sorted()
	text, err := format.Marshal(c)
	if err != nil {
		return fail(err)
	}
	if err := s.writeCalendar(ctx, c.Name, text); err != nil {
		return fail(err)
	}
	ids, err := s.jobsUsingCalendar(ctx, c.Name)
	if err != nil {
		return fail(err)
	}
	for page := range slices.Chunk(ids, putPage) {
		requests := make([]*request, len(page))
		for i, id := range page {
			requests[i] = newCalendarRefresh(id)
		}
		if err := s.requestAll(ctx, requests, false); err != nil {
			return fail(err)
		}
		for _, req := range requests {
			if req.err != nil && !errors.Is(req.err, ErrNotFound) {
				return fail(req.err)
			}
			jobs++
		}
	}
	return jobs, nil
}

// Calendars returns all calendars, sorted by name.
func (s *Scheduler) Calendars(ctx context.Context) ([]Calendar, error) {
	var all []Calendar
	for recs, err := range storeio.ListPages(ctx, s.store.List, ListQuery{Prefix: keyspace.CalendarPrefix, Limit: storeio.PageSize, Spec: true}) {
		if err != nil {
			return nil, fmt.Errorf("list calendars: %w", err)
		}
		for i := range recs {
			c, err := decodeCalendar(&recs[i])
			if err != nil {
				return nil, fmt.Errorf("list calendars: %w", err)
			}
			all = append(all, c)
		}
	}
	return all, nil
}

// DeleteCalendar deletes a calendar. It returns [ErrNotFound] if the calendar does not exist, and
// [ErrInvalid] if any job still uses it.
func (s *Scheduler) DeleteCalendar(ctx context.Context, name string) error {
	fail := func(err error) error { return fmt.Errorf("delete calendar %q: %w", name, err) }
	ctx, err := s.authorizeCalendar(ctx, name)
	if err != nil {
		return fail(err)
	}
	if move, err := s.client.CurrentMove(ctx); err != nil || move.Incoming() {
		return fail(cmp.Or(err, fmt.Errorf("%w, and jobs that use the calendar may still arrive; try again when it has finished", ErrMigrating)))
	}
	ids, err := s.jobsUsingCalendar(ctx, name)
	if err != nil {
		return fail(err)
	}
	if len(ids) > 0 {
		return fail(&FieldError{
			Field:   "name",
			Problem: "the calendar is used by these jobs: " + format.Abbreviate(ids),
			Remedy:  "remove the calendar from each job's \"days_off\" field, then try again",
		})
	}
	if err := s.writeCalendar(ctx, name, nil); err != nil {
		return fail(err)
	}
	return nil
}

// Resolve returns the job in the form that [Scheduler.Put] would store. It reads the calendars
// listed in [Job.DaysOff] and excludes their dates from the returned job's Schedule. Resolve
// returns [ErrInvalid] if one of those calendars does not exist.
func (s *Scheduler) Resolve(ctx context.Context, job Job) (Job, error) {
	days := s.newCalendars(ctx)
	resolved, err := days.resolve(job.internal(), nil)
	if err != nil {
		return job, fmt.Errorf("resolve job %q: %w", job.ID, err)
	}
	return publicJob(resolved), nil
}

// jobsUsingCalendar returns the IDs of the jobs that use the named calendar.
func (s *Scheduler) jobsUsingCalendar(ctx context.Context, name string) ([]string, error) {
	var ids []string
	for job, err := range s.Jobs(ctx, JobQuery{SkipTasks: true}) {
		if err != nil {
			return nil, err
		}
		if slices.Contains(job.DaysOff, name) {
			ids = append(ids, job.ID)
		}
	}
	return ids, nil
}

// writeCalendar writes a calendar's record, or deletes the record if text is nil.
func (s *Scheduler) writeCalendar(ctx context.Context, name string, text []byte) error {
	var did, detail string
	err := s.client.Update(ctx, storeio.Update{
		Keys:     []string{keyspace.CalendarPrefix + name},
		WithSpec: true,
		Change: func(_ int, rec *Record, _ *meta.Move) (*Op, error) {
			if text == nil && rec.Version == 0 {
				return nil, ErrNotFound
			}
			did, detail = describeCalendarChange(rec.Spec, text)
			return &Op{New: Record{Spec: text, State: fmt.Appendf(nil, `{"f":%d}`, format.Version)}, Delete: text == nil}, nil
		},
	})
	leftBehind := errors.Is(err, ErrMigrated) && errors.Is(err, ErrUncertain) // written, but too late for a migration
	if written := err == nil || leftBehind; !written || did == "" {
		return err
	}
	return errors.Join(err, s.auditOther(ctx, AuditCalendar, name, did, detail))
}

// describeCalendarChange compares two stored calendars for the audit log. did is empty if they are equal.
func describeCalendarChange(old, next []byte) (did, detail string) {
	before, _ := decodeCalendar(&Record{Spec: old})
	after, _ := decodeCalendar(&Record{Spec: next})
	only := func(a, b []DayOff) (days []string) {
		in := make(map[DayOff]bool, len(b))
		for _, d := range b {
			in[d] = true
		}
		for _, d := range a {
			if !in[d] {
				days = append(days, d.Day.String())
			}
		}
		return days
	}
	switch {
	case bytes.Equal(old, next):
		return "", ""
	case len(old) == 0:
		return "created", ""
	case next == nil:
		return "deleted", ""
	}
	return "edited", fmt.Sprintf("added: %s; removed: %s", cmp.Or(format.Abbreviate(only(after.Days, before.Days)), "none"), cmp.Or(format.Abbreviate(only(before.Days, after.Days)), "none"))
}

func decodeCalendar(r *Record) (Calendar, error) {
	var c Calendar
	if err := json.Unmarshal(r.Spec, &c); err != nil {
		return c, fmt.Errorf("decode %s: %w", r.Key, err)
	}
	return c, nil
}

// newCalendarRefresh returns a request that updates a job's excluded dates from its calendars.
func newCalendarRefresh(id string) *request {
	req := newRequest("update the excluded dates of", id, step.Event{})
	req.makeEvent = func(spec *jobdef.Spec) (step.Event, error) {
		if spec == nil {
			return step.Event{}, ErrNotFound
		}
		return step.Event{Type: step.EventPut, Job: &spec.Job, Source: step.PutSource{Name: spec.Source}}, nil
	}
	return req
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
	var looked *calendarCache // the last cache checked; requests in a batch share one cache
	changed := false
	for _, req := range requests {
		if req.err != nil || !slices.ContainsFunc(req.events, func(event step.Event) bool { return event.Job != nil && len(event.Job.DaysOff) > 0 }) {
			continue
		}
		if req.calendars != looked {
			var err error
			if changed, err = req.calendars.changed(); err != nil {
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
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = keyspace.CalendarPrefix + name
	}
	return keys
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
		if k := slices.IndexFunc(assumed, func(a Calendar) bool { return a.Name == name }); k >= 0 && recs[i].Version == 0 {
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
