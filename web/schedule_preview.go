package web

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A previewResponse describes a schedule and lists its next fire times.
type previewResponse struct {
	Schedule string             `json:"schedule"` // canonical form, as it would be stored
	Words    string             `json:"words"`
	Caution  string             `json:"caution,omitempty"`
	Zone     string             `json:"zone"`
	Fires    []explain.FireTime `json:"fires"`
	Off      []explain.FireTime `json:"off"` // first excluded fire time and name of each excluded date within Fires

	AfterCompletion bool `json:"after_completion,omitempty"` // Fires is empty, because the times depend on the runs
}

// maxPreviewCalendars is the number of calendars that a job may have.
const maxPreviewCalendars = 8

// maxPreviewText is the length that the text of a union may have.
const maxPreviewText = 2000

// preview parses and describes a schedule typed by a user. The job form calls it as the user types.
func (q *request) preview() (any, error) {
	text, zone := strings.TrimSpace(q.query.Get("text")), cmp.Or(strings.TrimSpace(q.query.Get("zone")), "UTC")
	if len(text) > maxPreviewText {
		return nil, &core.FieldError{Field: "schedule", Problem: "the schedule is too long", Remedy: "use at most 2,000 bytes"}
	}
	from, err := q.instant("from")
	if err != nil {
		return nil, err
	}
	if from.IsZero() {
		if from, err = q.api.s.Now(q.Context()); err != nil {
			return nil, err
		}
	}
	stored, err := readSchedule(text, zone)
	if err != nil {
		return nil, err
	}
	s := stored.For(cmp.Or(q.query.Get("id"), "new-job")) // the cron field H is derived from the job ID
	if err := s.Err(); err != nil {
		return nil, err
	}
	job := core.Job{ID: cmp.Or(q.query.Get("id"), "new-job"), Schedule: s, DaysOff: namesIn(q.query.Get("days_off"))}
	if len(job.DaysOff) > maxPreviewCalendars {
		return nil, &core.FieldError{Field: "days_off", Problem: "the list has too many calendars", Remedy: "specify at most 8"}
	}
	var calendars []core.Calendar
	if len(job.DaysOff) > 0 {
		if job, err = q.api.s.Resolve(q.Context(), job); err != nil {
			return nil, err
		}
		if calendars, err = q.api.s.Calendars(q.Context()); err != nil {
			return nil, err
		}
	}
	if q.query.Get("from") == "" {
		from = explain.PreviewFrom(s, from)
	}
	fires := explain.FormatFireTimes(&job, job.Schedule.After(from.Add(-time.Microsecond)), shownAhead)
	return &previewResponse{
		Schedule: stored.String(), Words: s.Words(), Caution: stored.Caution(), Zone: zoneOf(s),
		Fires: fires, Off: excludedAmong(&job, calendars, from, fires), AfterCompletion: afterCompletion(s),
	}, nil
}

// readSchedule is [explain.ReadSchedule] with errors that refer to the form's field.
func readSchedule(text, zone string) (core.Schedule, error) {
	s, _, err := explain.ReadSchedule(text, zone, false)
	if wrong, ok := errors.AsType[*core.FieldError](err); ok && wrong.Field == "EXPR" {
		wrong.Field = "schedule"
		wrong.Remedy = `use a schedule such as "every 5m", "0 9 * * MON-FRI" or "at 2026-01-02T03:04:05Z"`
	}
	return s, err
}

// namesIn splits a comma-separated list and drops empty items.
func namesIn(text string) []string {
	var names []string
	for name := range strings.SplitSeq(text, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}
