package explain

import (
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestUpcoming(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2040, 1, n, 0, 0, 0, 0, time.UTC) }
	queued := func(n int) core.RunStatus { return core.RunStatus{Fire: day(n), State: core.RunQueued} }
	for name, c := range map[string]struct {
		change func(*core.JobStatus)
		from   time.Time
		want   []int // the days of the first fire times, at most four
	}{
		"unlimited":        {func(*core.JobStatus) {}, time.Time{}, []int{2, 3, 4, 5}},
		"from a later day": {func(*core.JobStatus) {}, day(9), []int{9, 10, 11, 12}},
		"one run":          {func(j *core.JobStatus) { j.MaxRuns = 1 }, time.Time{}, []int{2}},
		"runs used":        {func(j *core.JobStatus) { j.MaxRuns, j.Progress.Runs = 5, 3 }, time.Time{}, []int{2, 3}},
		"runs before from": {func(j *core.JobStatus) { j.MaxRuns = 5 }, day(5), []int{5, 6}},
		"a queued run":     {func(j *core.JobStatus) { j.MaxRuns, j.Pending = 2, []core.RunStatus{queued(1)} }, time.Time{}, []int{2}},
		"waits in a group": {func(j *core.JobStatus) { j.MaxRuns, j.Pending = 2, []core.RunStatus{queued(2)} }, time.Time{}, []int{2, 3}},
		"an end date":      {func(j *core.JobStatus) { j.NotAfter = day(3) }, time.Time{}, []int{2, 3}},
		"finished":         {func(j *core.JobStatus) { j.Next, j.Finished = time.Time{}, true }, time.Time{}, nil},
		"unreadable":       {func(j *core.JobStatus) { j.Problem = "unknown zone" }, time.Time{}, nil},
		"paused":           {func(j *core.JobStatus) { j.Next, j.Paused = time.Time{}, &core.Paused{} }, time.Time{}, nil},
		"after completion": {func(j *core.JobStatus) { j.Schedule = core.AfterCompletion(time.Hour) }, time.Time{}, []int{2}},
		"a pause and a skip use no runs": {func(j *core.JobStatus) {
			j.MaxRuns = 3
			j.Next = time.Time{}
			j.Paused = &core.Paused{Until: day(4)}
			j.Progress.Skips = []jobtype.Skip{{From: day(5), Through: day(7)}}
		}, time.Time{}, []int{4, 8, 9}},
	} {
		j := &core.JobStatus{ID: "j", Schedule: core.Cron("0 0 * * *", "UTC"), Next: day(2)}
		c.change(j)
		var got []int
		for _, fire := range FormatFireTimes(&j.Job, Upcoming(j, c.from), 4) {
			got = append(got, fire.UTC.Day())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got the days %v, want %v", name, got, c.want)
		}
	}
}
