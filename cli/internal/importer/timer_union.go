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
			if e.isFixed() && slices.ContainsFunc(combined, Entry.isFixed) {
				e.remark("the timer has more schedules than one job can combine, so it becomes several jobs; a time that two of them share fires twice")
			}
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

// absorb adds the schedule and the remarks of other to e. The job keeps its misfire mode.
func (e *Entry) absorb(other *Entry) {
	e.Text += "; " + other.Text
	e.Job.Schedule = core.Union(e.Job.Schedule, other.Job.Schedule)
	for _, text := range other.Differs {
		e.remark("%s", text)
	}
	if e.Job.Misfire.Mode != other.Job.Misfire.Mode {
		e.remark("the timer is not persistent, so the job skips all missed fire times, including those of %s", other.Text)
	}
}

// isFixed reports whether the entry has a valid schedule that a union can contain.
func (e Entry) isFixed() bool {
	return e.Lost == "" && e.Job.Schedule.Err() == nil && !e.afterCompletion()
}
