package core

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/request"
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

	c.Days = c.Sorted()
	text, err := format.Marshal(c)
	if err != nil {
		return fail(err)
	}
	if err := s.writeCalendar(ctx, c.Name, text); err != nil {
		return fail(err)
	}

	jobs, err = s.requests.RefreshExcludedDates(ctx, c.Name)
	if err != nil {
		return fail(err)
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
			c, err := request.DecodeCalendar(&recs[i])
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

	users, err := s.requests.JobsUsingCalendar(ctx, name)
	if err != nil {
		return fail(err)
	}
	if len(users) > 0 {
		ids := format.ConvertAll(users, func(j *jobdef.Job) string { return j.ID })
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
// listed in [jobtype.Job.DaysOff] and excludes their dates from the returned job's Schedule. Resolve
// returns [ErrInvalid] if one of those calendars does not exist.
func (s *Scheduler) Resolve(ctx context.Context, job Job) (Job, error) {
	days := s.requests.NewCalendarCache(ctx)
	resolved, err := days.Resolve(job.internal(), nil)
	if err != nil {
		return job, fmt.Errorf("resolve job %q: %w", job.ID, err)
	}
	return publicJob(resolved), nil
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
	return errors.Join(err, s.audit.Add(ctx, admintype.AuditCalendar, name, did, detail))
}

// describeCalendarChange compares two stored calendars for the audit log. did is empty if they are
// equal.
func describeCalendarChange(old, next []byte) (did, detail string) {
	before, _ := request.DecodeCalendar(&Record{Spec: old})
	after, _ := request.DecodeCalendar(&Record{Spec: next})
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

// authorizeCalendar returns an error unless ctx may change the calendar and every job that uses it.
// It returns a context that may read and update those jobs.
func (s *Scheduler) authorizeCalendar(ctx context.Context, name string) (context.Context, error) {
	access := authz.Of(ctx)
	all := authz.With(ctx, authz.Full)
	if access.AllowsAll(admintype.RoleEditor) {
		return all, nil
	}
	if !access.AllowsName(admintype.RoleEditor, name) {
		return nil, authz.Forbidden(ctx, admintype.RoleEditor, "the calendar %q", name)
	}
	users, err := s.requests.JobsUsingCalendar(ctx, name)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(users, func(j *jobdef.Job) bool { return !access.AllowsJob(admintype.RoleEditor, j) }) {
		return nil, authz.Forbidden(ctx, admintype.RoleEditor, "all jobs that use the calendar %q", name)
	}
	return all, nil
}
