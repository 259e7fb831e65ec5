package why

import (
	"context"

	"github.com/belfry-io/belfry/internal/explain"
)

// findDayOff finds the calendar, if any, that excludes the fire time from the job's schedule.
func (f *Facts) findDayOff(ctx context.Context, s Source) error {
	if f.fire.IsZero() || f.scheduled || f.manual() || len(f.job.DaysOff) == 0 {
		return nil
	}
	calendars, err := s.Calendars(ctx)
	if err != nil {
		return err
	}
	f.dayOff = explain.DayOff(calendars, &f.job.Job, f.fire)
	return nil
}
