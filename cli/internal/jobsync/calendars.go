package jobsync

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

// NewCalendars lists the calendars that an import will create.
func (b *Batch) NewCalendars(ctx context.Context, s client.CalendarReader) ([]jobfile.Change, error) {
	if len(b.calendars) == 0 {
		return nil, nil
	}
	stored, err := s.Calendars(ctx)
	if err != nil {
		return nil, err
	}
	var changes []jobfile.Change
	for _, c := range b.calendars {
		if indexOfCalendar(stored, c.Name) < 0 {
			changes = append(changes, jobfile.Change{ID: "calendar " + c.Name, Kind: jobfile.Create})
		}
	}
	return changes, nil
}

func indexOfCalendar(calendars []core.Calendar, name string) int {
	return slices.IndexFunc(calendars, func(c core.Calendar) bool { return c.Name == name })
}
