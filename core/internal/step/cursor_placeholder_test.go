package step

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
)

func TestOnlyAPlaceholderCursorIsCorrected(t *testing.T) {
	const placeholder = scriptDay + 777*clock.Millisecond
	union := schedule.Union(schedule.Every(time.Hour), schedule.Cron("30 * * * *", "UTC"))
	for name, c := range map[string]struct {
		schedule     schedule.Schedule
		cursor, want clock.Micros
	}{
		"union resumed by version 0.1.0":    {union, placeholder, scriptDay + 30*clock.Minute},
		"interval resumed by version 0.1.0": {schedule.AfterCompletion(time.Hour), placeholder, scriptDay + 60*clock.Minute},
		"interval that ends at that offset": {schedule.AfterCompletion(777 * time.Millisecond), placeholder, placeholder},
		"other time zone database":          {union, scriptDay + 15*clock.Minute, scriptDay + 15*clock.Minute},
	} {
		spec := jobdef.NewSpec(jobdef.Job{ID: "job", Schedule: c.schedule}, 1)
		state := State{Cursor: c.cursor, IntervalStart: scriptDay, Counts: Counts{Fires: 1, Succeeded: 1}}
		next, effects := Apply(spec, state, nil, Env{Now: scriptDay})
		if next.Cursor != c.want || effects.Changed != (c.want != c.cursor) {
			t.Errorf("%s: the cursor is %s, want %s; changed: %t", name, clockText(next.Cursor), clockText(c.want), effects.Changed)
		}
	}
}
