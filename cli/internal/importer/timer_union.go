package importer

import (
	"slices"

	"github.com/belfry-io/belfry/core"
)

// combineSchedules merges the entries of one timer into as few jobs as possible. An entry stays
// separate if it was not converted, or if the union would be invalid.
func combineSchedules(entries []Entry) []Entry {
	var combined []Entry
	for i := range entries {
		e := &entries[i]
		target := unionTarget(combined, e)
		if target == nil {
			combined = append(combined, *e)
			continue
		}
		target.absorb(e)
	}
	return combined
}

// unionTarget returns the first of the entries whose job can take the schedule of e, or nil.
func unionTarget(entries []Entry, e *Entry) *Entry {
	if e.Lost != "" {
		return nil
	}
	for i := range entries {
		if target := &entries[i]; target.Lost == "" && core.Union(target.Job.Schedule, e.Job.Schedule).Err() == nil {
			return target
		}
	}
	return nil
}

// absorb adds the schedule and the remarks of other to e. The job keeps its misfire mode, and
// catches up for as long as either entry would.
func (e *Entry) absorb(other *Entry) {
	e.Text += "; " + other.Text
	e.Job.Schedule = core.Union(e.Job.Schedule, other.Job.Schedule)
	e.Job.Misfire.Until = max(e.Job.Misfire.Until, other.Job.Misfire.Until)
	for _, text := range other.Differs {
		e.remark("%s", text)
	}
	if e.Job.Misfire.Mode != other.Job.Misfire.Mode {
		e.remark("the timer is not persistent, so the job skips all missed fire times, including those of %s", other.Text)
	}
}

// separateJobsRemark explains why a timer has become several jobs. It returns "" if it has not.
func separateJobsRemark(entries []Entry, opts Options) string {
	jobs := slices.DeleteFunc(slices.Clone(entries), Entry.unusable)
	fixed := slices.DeleteFunc(slices.Clone(jobs), func(e Entry) bool { return e.afterCompletion() })
	const separate = "the timer has several schedules and each becomes a separate job, so their runs can overlap"
	switch {
	case len(jobs) < 2:
		return ""
	case len(fixed) < 2:
		return "an interval after completion cannot be combined with other schedules, so it becomes a separate job; " +
			"put the timer's jobs in one group to keep their runs from overlapping"
	case opts.Union:
		return "the timer has more schedules than one job can combine, so it becomes several jobs; " +
			"their runs can overlap, and a time that two of the jobs share fires twice"
	}
	return separate + "; pass --union to combine them in one job"
}

// unusable reports whether the entry has no valid schedule.
func (e Entry) unusable() bool { return e.Lost != "" || e.Job.Schedule.Err() != nil }
