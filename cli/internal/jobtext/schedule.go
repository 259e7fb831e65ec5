package jobtext

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// DescribeSchedule returns a one-line description of when a job fires, in the schedule's time zone:
//
//	at 09:00, Monday to Friday, Europe/Paris; next Mon 21 Dec 09:00
//
// next is the next fire time. A zero next is left out of the description.
func DescribeSchedule(job *core.Job, next, now time.Time) string {
	schedule := job.Schedule.For(job.ID)
	words := schedule.Words()
	switch {
	case len(job.Requires) > 0:
		words = explain.JoinWords(job)
	case schedule == core.Manual():
		words = "only when started manually or by another job"
	}
	words += exceptions(job)
	if _, once := explain.OneOff(schedule); once || next.IsZero() {
		return words + Caution(job.Schedule)
	}
	layout := "Mon 2 Jan 15:04"
	next, now = next.In(schedule.Location()), now.In(schedule.Location())
	if next.Year() != now.Year() && next.Sub(now) > 180*24*time.Hour {
		layout = "Mon 2 Jan 2006 15:04"
	}
	if next.Second() != 0 || next.Nanosecond() != 0 {
		layout += ":05"
	}
	return words + "; next " + next.Format(layout) + Caution(job.Schedule)
}

// exceptions describes the job's calendars and pod selection, for example ", except on the dates in
// calendar de, on every pod".
func exceptions(job *core.Job) string {
	text := ""
	if names := job.DaysOff; len(names) > 0 {
		text = ", except on the dates in calendar " + strings.Join(names, " and calendar ")
	}
	if pods := explain.PodsOf(job); pods != "" {
		text += ", " + pods
	}
	return text
}

// Caution returns a warning to append to the description of an ambiguous schedule, or "".
func Caution(s core.Schedule) string {
	if text := s.Caution(); text != "" {
		return "; warning: " + text
	}
	return ""
}

// TimeRows writes one table row for each fire time.
func TimeRows(w io.Writer, times []explain.FireTime) {
	for _, t := range times {
		TimeRow(w, t)
	}
}

// TimeRow writes one table row: the given leading cells, the fire time t, and t's note if it has
// one.
func TimeRow(w io.Writer, t explain.FireTime, before ...any) {
	cells := slices.Concat(before, []any{explain.UTC(t.UTC), t.Local})
	if t.Note != "" {
		cells = append(cells, t.Note)
	}
	output.Row(w, cells...)
}

// NoNextFire is the text that [NextFire] returns for a job with a manual schedule.
const NoNextFire = "none (manual runs only)"

// AfterCurrentRun is the text that [NextFire] returns while [explain.AwaitsCompletion] is true.
const AfterCurrentRun = "after the current run ends"

// OnlyNextKnown explains why no list of fire times is shown for an "after completion" schedule.
const OnlyNextKnown = "only the next fire time can be known, because each one depends on the end of the previous run"

// NextFire returns the job's next fire time as text, or the reason that there is none.
func NextFire(s *core.JobStatus) string {
	switch {
	case s.Problem != "":
		return "unreadable here"
	case s.Paused != nil && s.Paused.Until.IsZero():
		return "paused"
	case s.Paused != nil:
		return "paused until " + explain.UTC(s.Paused.Until)
	case s.ScheduleEnded():
		return "finished"
	case explain.AwaitsCompletion(s):
		return AfterCurrentRun
	case s.Join != nil && len(s.Join.Missing) == 0:
		return "waits for room in its queue"
	case s.Join != nil:
		return "waits for " + output.Abbreviate(s.Join.Missing)
	case s.Schedule == core.Manual():
		return NoNextFire
	}
	return explain.UTC(s.Next)
}

// IsIdle reports whether a job has no next fire time and nothing left to run, so that it needs no
// pod. Like any downstream job, a join is idle until its upstream jobs have queued a run.
func IsIdle(job *core.JobStatus) bool {
	return job.Next.IsZero() && len(job.Pending) == 0 && len(job.Fills) == 0
}
