package step

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestOnlyAnExcludedCursorIsCorrected(t *testing.T) {
	today, err := schedule.ParseExcludedDates([]string{scriptDay.Time().UTC().Format(time.DateOnly)})
	if err != nil {
		t.Fatal(err)
	}
	const cursor = scriptDay + 15*clock.Minute
	hourly := schedule.Cron("0 * * * *", "UTC")
	for name, c := range map[string]struct {
		schedule schedule.Schedule
		want     clock.Micros
	}{
		"excluded date":            {hourly.Excluding(today), scriptDay + clock.Day},
		"other time zone database": {hourly, cursor},
	} {
		spec := jobdef.NewSpec(jobdef.Job{ID: "job", Schedule: jobtype.Schedule(c.schedule)}, 1)
		next, effects := Apply(spec, State{Cursor: cursor}, nil, Env{Now: scriptDay})
		if next.Cursor != c.want || effects.Changed != (c.want != cursor) {
			t.Errorf("%s: the cursor is %s, want %s; changed: %t", name, clockText(next.Cursor), clockText(c.want), effects.Changed)
		}
	}
}
