package request

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// An Owner is the job file or set for which a request puts a job.
type Owner struct {
	Source   string
	TakeFrom []string // other sources whose jobs may be replaced
}

// respectOwner keeps a put by an [Owner] from changing a job that another file or set still
// declares. It runs after the state transition has been computed, and rejects or discards that
// transition.
func (req *Request) respectOwner() {
	if req.Owner == nil || req.Effects.Err != nil || !req.hasOtherOwner() {
		return
	}
	owner, source := req.Spec.Source, req.Owner.Source
	changes := req.Effects.Changed && req.ChangesModeOrDefinition()
	switch {
	case changes, jobsource.IsName(source) && jobsource.IsName(owner):
		req.Effects.Err = ownedError(owner)
	case jobsource.IsName(source): // a file that was known by its path has been given a name
	default: // an unnamed copy of the job, such as an export
		req.Next, req.Effects = req.State, step.Effects{}
	}
}

// hasOtherOwner reports whether the stored job belongs to a source that the put must respect.
func (req *Request) hasOtherOwner() bool {
	if req.Spec == nil || req.State.Mode == step.ModeDeleted || req.Spec.RemovedAt != 0 || req.Spec.IsTask() {
		return false
	}
	owner := req.Spec.Source
	return jobsource.IsOwner(owner) && jobsource.File(owner) != jobsource.File(req.Owner.Source) &&
		!slices.Contains(req.Owner.TakeFrom, owner)
}

func ownedError(owner string) error {
	file := jobsource.File(owner)
	if jobsource.IsName(owner) {
		return &storetype.FieldError{
			Field:   "id",
			Problem: fmt.Sprintf("the job belongs to the job file or set %q", file),
			Remedy:  "choose another ID, or first remove the job from that file or set",
		}
	}
	return &storetype.FieldError{
		Field:   "id",
		Problem: fmt.Sprintf("the job belongs to the unnamed job file %q", file),
		Remedy:  `choose another ID; if that file has moved, add a top-level "name" to it and import it once with the job unchanged`,
	}
}

// ChangesModeOrDefinition compares an existing job before and after the request.
func (req *Request) ChangesModeOrDefinition() bool {
	return req.Next.Mode != req.State.Mode || !req.Spec.Equal(&req.Effects.SpecOr(req.Spec).Job)
}
