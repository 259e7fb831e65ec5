package core

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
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
	ctx, err = s.authorizeCalendar(ctx, c.Name)
	if err != nil {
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

	jobs, err = s.refreshExcludedDates(ctx, c.Name)
	if err != nil {
		return fail(err)
	}
	return jobs, nil
}

// refreshExcludedDates copies the stored dates of a calendar into the jobs that use it, and returns the
// number of jobs updated.
func (s *Scheduler) refreshExcludedDates(ctx context.Context, calendar string) (jobs int, err error) {
	ids, err := s.jobsUsingCalendar(ctx, calendar)
	if err != nil {
		return 0, err
	}
	for page := range slices.Chunk(ids, putPage) {
		requests := convertAll(page, newCalendarRefresh)
		if err := s.requestAll(ctx, requests, false); err != nil {
			return jobs, err
		}
		for _, req := range requests {
			if req.err != nil && !errors.Is(req.err, ErrNotFound) {
				return jobs, req.err
			}
			jobs++
		}
	}
	return jobs, nil
}

// Calendars returns all calendars, sorted by name.
func (s *Scheduler) Calendars(ctx context.Context) ([]Calendar, error) {
	var all []Calendar
	query := ListQuery{Prefix: keyspace.CalendarPrefix, Limit: storeio.PageSize, Spec: true}
	for recs, err := range storeio.ListPages(ctx, s.store.List, query) {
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
	move, err := s.client.CurrentMove(ctx)
	if err != nil {
		return fail(err)
	}
	if move.Incoming() {
		return fail(fmt.Errorf("%w, and jobs that use the calendar may still arrive; try again when it has finished", ErrMigrating))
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
	if !storeio.Written(err) || did == "" {
		return err
	}
	return errors.Join(err, s.auditOther(ctx, AuditCalendar, name, did, detail))
}

// describeCalendarChange compares two stored calendars for the audit log. did is empty if they are
// equal.
func describeCalendarChange(old, next []byte) (did, detail string) {
	before, _ := decodeCalendar(&Record{Spec: old})
	after, _ := decodeCalendar(&Record{Spec: next})
	only := func(a, b []DayOff) string {
		in := make(map[DayOff]bool, len(b))
		for _, d := range b {
			in[d] = true
		}
		var days []string
		for _, d := range a {
			if !in[d] {
				days = append(days, d.Day.String())
			}
		}
		return cmp.Or(format.Abbreviate(days), "none")
	}
	switch {
	case bytes.Equal(old, next):
		return "", ""
	case len(old) == 0:
		return "created", "added: " + only(after.Days, nil)
	case next == nil:
		return "deleted", "removed: " + only(before.Days, nil)
	}
	return "edited", fmt.Sprintf("added: %s; removed: %s", only(after.Days, before.Days), only(before.Days, after.Days))
}

func decodeCalendar(r *Record) (Calendar, error) {
	var c Calendar
	if err := json.Unmarshal(r.Spec, &c); err != nil {
		return c, fmt.Errorf("decode %s: %w", r.Key, err)
	}
	return c, nil
}
