package web

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// knownSince returns the earliest time at which the job is known to have existed. The store keeps the
// time of a job's last edit, but not of its creation.
func (x *snapshot) knownSince(j *core.JobStatus) time.Time {
	since := j.Defined
	for _, o := range x.outcomesOf(j) {
		since = earlier(since, orTime(o.Started, o.Ended))
	}
	return since
}

// outcomesOf returns the job's recent outcomes followed by its incidents, which can repeat them.
func (x *snapshot) outcomesOf(j *core.JobStatus) []*core.Outcome {
	return append(pointers(j.Recent), x.byJob[j.ID]...)
}

// scheduledIn returns the fire times that the job's current definition has in p.
func scheduledIn(j *core.JobStatus, p period) (times []time.Time) {
	for t := range knownFireTimes(j, p.from.Add(-time.Millisecond)) {
		if !t.Before(p.to) {
			break
		}
		times = append(times, t)
	}
	return times
}

// eachDue calls visit, in order, for each time in p at which the job was or will be due. The argument
// scheduled is the result of [scheduledIn]. Before the current definition took effect, the job had
// another schedule or did not exist, so only its recorded fire times count.
func (x *snapshot) eachDue(j *core.JobStatus, p period, scheduled []time.Time, visit func(time.Time)) {
	start := earlier(j.Defined, orTime(j.Next, j.Defined)) // an edit keeps overdue fire times
	if p.from.Before(start) {
		for _, t := range x.recordedIn(j, period{p.from, earlier(start, p.to)}) {
			visit(t)
		}
	}
	end := x.scheduleEnd(j, p)
	for _, t := range scheduled {
		if !t.Before(start) && !t.After(end) && !pausedAt(j.Paused, t) && explain.SkipAt(j, t) == nil {
			visit(t)
		}
	}
}

// scheduleEnd returns the time after which MaxRuns leaves the job no fire times in p.
func (x *snapshot) scheduleEnd(j *core.JobStatus, p period) (end time.Time) {
	if j.MaxRuns == 0 {
		return p.to
	}
	for _, t := range x.recordedIn(j, period{p.from, x.Now}) {
		end = t
	}
	for t := range explain.Upcoming(j, p.from) {
		if !t.Before(p.to) {
			return p.to
		}
		end = t
	}
	return end
}

// recordedIn returns the scheduled fire times in p that have an outcome or a live run, in order.
func (x *snapshot) recordedIn(j *core.JobStatus, p period) (times []time.Time) {
	add := func(fire time.Time) {
		if t := explain.Together(&j.Job, fire); p.has(t) && !explain.IsManual(t) {
			times = append(times, t)
		}
	}
	for _, o := range x.outcomesOf(j) {
		add(o.Fire)
	}
	for i := range j.Pending {
		add(j.Pending[i].Fire)
	}
	slices.SortFunc(times, time.Time.Compare)
	return slices.CompactFunc(times, time.Time.Equal)
}

func pausedAt(pause *core.Paused, t time.Time) bool {
	return pause != nil && !t.Before(pause.Since) && (pause.Until.IsZero() || t.Before(pause.Until))
}
