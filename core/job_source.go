package core

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// respectOwner keeps a put by [Scheduler.PutAll] from changing a job that another file or set still
// declares. It runs after the state transition has been computed, and rejects or discards that
// transition.
func (req *request) respectOwner() {
	if req.options == nil || req.effects.Err != nil || !req.hasOtherOwner() {
		return
	}
	owner, source := req.spec.Source, req.options.Source
	changes := req.effects.Changed && req.changesModeOrDefinition()
	switch {
	case changes, jobsource.IsName(source) && jobsource.IsName(owner):
		req.effects.Err = ownedError(owner)
	case jobsource.IsName(source): // a file that was known by its path has been given a name
	default: // an unnamed copy of the job, such as an export
		req.next, req.effects = req.state, step.Effects{}
	}
}

// hasOtherOwner reports whether the stored job belongs to a source that the put must respect.
func (req *request) hasOtherOwner() bool {
	if req.spec == nil || req.state.Mode == step.ModeDeleted || req.spec.RemovedAt != 0 || req.spec.IsTask() {
		return false
	}
	owner := req.spec.Source
	return jobsource.IsOwner(owner) && jobsource.File(owner) != jobsource.File(req.options.Source) &&
		!slices.Contains(req.options.TakeFrom, owner)
}

func ownedError(owner string) error {
	file := jobsource.File(owner)
	if jobsource.IsName(owner) {
		return &FieldError{
			Field:   "id",
			Problem: fmt.Sprintf("the job belongs to the job file or set %q", file),
			Remedy:  "choose another ID, or first remove the job from that file or set",
		}
	}
	return &FieldError{
		Field:   "id",
		Problem: fmt.Sprintf("the job belongs to the unnamed job file %q", file),
		Remedy:  `choose another ID; if that file has moved, add a top-level "name" to it and import it once with the job unchanged`,
	}
}
