package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/daysoff"
)

// A calendarList holds all calendars, sorted by name.
type calendarList struct {
	Calendars []calendarRow `json:"calendars"`

	Census *censusResponse `json:"census,omitempty"`
}

// A calendarRow summarizes a calendar for the list.
type calendarRow struct {
	Name  string        `json:"name"`
	Next  []core.DayOff `json:"next"`            // first few entries that are not in the past
	Ahead int           `json:"ahead"`           // total number of entries that are not in the past
	Until core.Day      `json:"until,omitempty"` // last date in the calendar
	Jobs  int           `json:"jobs"`            // number of jobs that use the calendar
}

// shownDays is the maximum number of entries in calendarRow.Next.
const shownDays = 5

func rowOfCalendar(c *core.Calendar, x *snapshot) calendarRow {
	r := calendarRow{Name: c.Name, Next: []core.DayOff{}}
	today := core.DayOf(x.Now.UTC().Date())
	for _, o := range c.Days {
		if r.Until = max(r.Until, o.Through()); o.Through() < today {
			continue
		}
		if r.Ahead++; len(r.Next) < shownDays {
			r.Next = append(r.Next, o)
		}
	}
	for i := range x.Jobs {
		if slices.Contains(x.Jobs[i].DaysOff, c.Name) {
			r.Jobs++
		}
	}
	if x.Survey.Census != nil {
		r.Jobs = max(r.Jobs, x.Survey.Census.Calendars[c.Name])
	}
	return r
}

func (q *request) calendars() (any, error) {
	all, err := q.api.s.Calendars(q.Context())
	if err != nil {
		return nil, err
	}
	x, err := q.quickSnapshot()
	if err != nil {
		return nil, err
	}
	list := &calendarList{Calendars: []calendarRow{}, Census: x.censusNote()}
	if x.Survey.Census != nil && len(x.Survey.Census.Calendars) >= maxCensusNames {
		list.Census.Truncated = append(list.Census.Truncated, "calendars")
	}
	for i := range all {
		list.Calendars = append(list.Calendars, rowOfCalendar(&all[i], x))
	}
	return list, nil
}

// A calendarResponse is a calendar with the ETag of its current contents.
type calendarResponse struct {
	core.Calendar

	ETag string `json:"etag"`
}

func (a *calendarResponse) tag() string { return a.ETag }

func (q *request) calendar() (any, error) {
	c, err := q.stored()
	if err != nil {
		return nil, err
	}
	if c == nil {
		return nil, fmt.Errorf("get calendar %q: %w", q.name(), core.ErrNotFound)
	}
	c.Days = orEmpty(c.Days)
	a := &calendarResponse{Calendar: *c}
	a.ETag, err = etag(c)
	return a, err
}

// name returns the name of a calendar or a group from the path. As in job IDs, "~" stands for a slash.
func (q *request) name() string { return strings.ReplaceAll(q.PathValue("name"), "~", "/") }

// stored returns the calendar named in the path, or nil if it does not exist.
func (q *request) stored() (*core.Calendar, error) {
	all, err := q.api.s.Calendars(q.Context())
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(all, func(c core.Calendar) bool { return c.Name == q.name() }); i >= 0 {
		return &all[i], nil
	}
	return nil, nil //nolint:nilnil // documented above
}

// A calendarBody is the JSON form of a calendar upload. Calendar files are sent as the raw body
// instead.
type calendarBody struct {
	Name string        `json:"name,omitempty"`
	Days []core.DayOff `json:"days"`
}

// A calendarPut is the result of storing a calendar, or of a dry run.
type calendarPut struct {
	calendarRow

	ETag    string   `json:"etag"`
	Created bool     `json:"created,omitempty"`
	Hours   int      `json:"hours,omitempty"`  // number of events that were ignored because they are not all-day events
	Events  []string `json:"events,omitempty"` // names of the first few ignored events

	Filtered int      `json:"filtered,omitempty"` // number of events or rows that the filter removed
	Warnings []string `json:"warnings,omitempty"` // warnings about input that was skipped or was ambiguous

	Census *censusResponse `json:"census,omitempty"`
}

func (a *calendarPut) tag() string { return a.ETag }

func (a *calendarPut) location() (int, string) {
	if a.Created {
		return http.StatusCreated, "./" + inPath(a.Name)
	}
	return http.StatusOK, ""
}

// putCalendar stores a calendar that is sent as JSON or as a calendar file.
func (q *request) putCalendar() (any, error) {
	dry, err := q.flag("dry_run")
	if err != nil {
		return nil, err
	}
	q.dry = dry
	data, err := q.content()
	if err != nil {
		return nil, err
	}
	x, err := q.quickSnapshot()
	if err != nil {
		return nil, err
	}
	file, err := q.readDays(data, x.Now)
	if err != nil {
		return nil, err
	}
	c := core.Calendar{Name: q.name(), Days: file.Days}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	old, err := q.stored()
	if err != nil {
		return nil, err
	}
	if err := q.checkPreconditions(old); err != nil {
		return nil, err
	}
	a := &calendarPut{calendarRow: rowOfCalendar(&c, x), Created: old == nil && !dry, Hours: file.Hours, Events: file.Names}
	a.Filtered, a.Warnings = file.Filtered, file.Warnings
	if dry {
		a.Census = x.censusNote()
	} else if a.Jobs, err = q.api.s.PutCalendar(q.Context(), c); err != nil {
		return nil, q.scanError(err, "the calendar may have been stored, but some jobs that use it may still have the old dates", "put NAME FILE")
	}
	a.ETag, err = etag(&c)
	return a, err
}

// readDays parses the request body. A body that starts with a brace is JSON, because no supported
// file format starts with one.
func (q *request) readDays(data []byte, now time.Time) (*daysoff.File, error) {
	if text := bytes.TrimSpace(data); !bytes.HasPrefix(text, []byte("{")) {
		return q.readDaysFile(data, now)
	}
	for _, name := range []string{"include", "exclude", "zone"} {
		if q.query.Get(name) != "" {
			return nil, &core.FieldError{Field: name, Problem: "this parameter does not apply to a JSON body", Remedy: "remove the parameter, or send a calendar file"}
		}
	}
	var in calendarBody
	if err := decode(data, &in); err != nil {
		return nil, err
	}
	if in.Name != "" && in.Name != q.name() {
		return nil, &core.FieldError{Field: "name", Problem: fmt.Sprintf("the request body has the name %q, but the URL path has %q", in.Name, q.name()), Remedy: "remove the field from the body"}
	}
	if in.Days == nil {
		return nil, &core.FieldError{Field: "days", Problem: "the field is missing", Remedy: `send a body such as {"days": [{"day": "2026-12-25", "name": "Christmas"}]}`}
	}
	slices.SortStableFunc(in.Days, core.DayOff.Compare)
	return &daysoff.File{Days: in.Days}, nil
}

// readDaysFile reads an iCal file, a CSV table or a list.
func (q *request) readDaysFile(data []byte, now time.Time) (*daysoff.File, error) {
	allowEmpty, err := q.flag("allow_empty")
	if err != nil {
		return nil, err
	}
	file, err := daysoff.Read(q.Context(), "body", bytes.NewReader(data), daysoff.Options{
		Now: now, Include: q.query["include"], Exclude: q.query["exclude"], Zone: q.query.Get("zone"),
	})
	if err == nil && len(file.Days) == 0 && !allowEmpty {
		err = &core.FieldError{Field: "body", Problem: "the calendar file " + file.WhyEmpty(), Remedy: `to store an empty calendar, add the query parameter "allow_empty=true"`}
	}
	return file, err
}

// checkPreconditions evaluates the If-Match and If-None-Match headers against the stored calendar.
// The argument old is nil if the calendar does not exist.
func (q *request) checkPreconditions(old *core.Calendar) error {
	if old != nil && q.Header.Get("If-None-Match") == "*" {
		return fmt.Errorf("put calendar %q: %w", old.Name, core.ErrExists)
	}
	match := q.Header.Get("If-Match")
	if match == "" {
		return nil
	}
	if old == nil {
		return fmt.Errorf("calendar %q: %w", q.name(), core.ErrNotFound)
	}
	return unchanged(match, old)
}

func (q *request) removeCalendar() (any, error) {
	if q.Header.Get("If-Match") != "" {
		old, err := q.stored()
		if err == nil {
			err = q.checkPreconditions(old)
		}
		if err != nil {
			return nil, err
		}
	}
	err := q.api.s.DeleteCalendar(q.Context(), q.name())
	return nil, q.scanError(err, "the calendar has probably not been deleted", "delete NAME")
}

// scanError explains the error of a calendar change that ran out of time while it read all jobs.
// It returns any other error unchanged.
func (q *request) scanError(err error, effect, command string) error {
	if err == nil || !errors.Is(q.Context().Err(), context.DeadlineExceeded) || errors.Is(err, core.ErrUncertain) || !clusterwatch.Responds(q.Context(), q.api.s.Scheduler) {
		return err
	}
	return &unfinishedError{
		detail: fmt.Sprintf("the store is responding, but the request could not check all jobs within %v; %s", requestTimeout, effect),
		remedy: `run "belfry calendar ` + command + `", which has no overall time limit`,
	}
}

// fileProblem reports an error in a calendar file as a problem with the field "body", including the
// line number.
func fileProblem(e *daysoff.Error) fieldProblem {
	m := fieldProblem{Field: "body", Problem: e.Problem, Remedy: e.Remedy}
	if e.Line > 0 {
		m.Problem = "line " + strconv.Itoa(e.Line) + ": " + m.Problem
	}
	return m
}

// flag parses a boolean query parameter. A missing parameter is false.
func (q *request) flag(name string) (bool, error) {
	text := q.query.Get(name)
	if text == "" {
		return false, nil
	}
	v, err := strconv.ParseBool(text)
	if err != nil {
		return false, &core.FieldError{Field: name, Problem: strconv.Quote(text) + " is not a boolean", Remedy: "omit the parameter, or use " + name + "=true"}
	}
	return v, nil
}
