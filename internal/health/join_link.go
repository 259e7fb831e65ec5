package health

import (
	"slices"

	"github.com/belfry-io/belfry/core"
)

// A BrokenLink explains why the successes of a required job cannot reach a join.
type BrokenLink struct {
	State  string // completes a sentence that starts with the ID of the required job
	Remedy Remedy
}

// Delivers reports whether the successes of upstream are delivered to the job with the given ID.
func Delivers(upstream *core.Job, id string) bool {
	return slices.Contains(upstream.OnSuccess, id) || slices.Contains(upstream.OnEnd, id)
}

// Absent reports whether the job with the given ID is known not to exist.
func (r KnownJobs) Absent(id string) bool {
	job, known := r[id]
	return known && (job == nil || job.Deleted)
}

// BrokenLink checks that the required job id exists and delivers its successes to the job join. It
// returns nil if so, and also if the job's definition is unknown or unreadable.
func (r KnownJobs) BrokenLink(join, id string) *BrokenLink {
	switch upstream, known := r[id]; {
	case !known:
		return nil
	case r.Absent(id):
		remedy := Advise("create ", id, " ", withSuccessLinkTo(join), ", or remove it from requires")
		return &BrokenLink{State: "does not exist", Remedy: remedy}
	case upstream.Problem == "" && !Delivers(&upstream.Job, join):
		return &BrokenLink{State: "has no on_success link to " + join, Remedy: linkRemedy(upstream, join)}
	}
	return nil
}

// linkRemedy explains how to add a job to the on_success list of upstream.
func linkRemedy(upstream *core.JobStatus, id string) Remedy {
	if source := upstream.Source; source != nil && source.Left.IsZero() {
		return Advise("add ", id, " to on_success of ", upstream.ID, " in ", source.Name)
	}
	return addSuccessLink(&upstream.Job, id)
}
