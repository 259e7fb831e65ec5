package core

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A JoinStatus describes a job's wait for the upstream jobs in [Job.Requires]. Succeeded and Missing
// describe the newest round, which is the successes within [Job.RequiresWithin] of the newest one.
type JoinStatus struct {
	Succeeded []UpstreamSuccess `json:"succeeded,omitempty"` // the latest unused success of each job, earliest Nominal first
	Missing   []string          `json:"missing,omitempty"`   // the jobs without one, in the order of Job.Requires

	// Earlier counts the waiting successes of earlier rounds, which a slow upstream job can still complete.
	Earlier int `json:"earlier,omitempty"`
}

// An UpstreamSuccess is a success of a required job that no run has used yet. If the success was
// skipped, or has had 64 later ones, Received is zero and Fire equals Nominal.
type UpstreamSuccess struct {
	Trigger

	Nominal  time.Time `json:"nominal"`  // the time that the run was for, to which [Job.RequiresWithin] applies
	Received time.Time `json:"received"` // when the waiting job learned of the success
}

// joinStatusOf returns nil if the job requires no upstream jobs.
func joinStatusOf(spec *jobdef.Spec, join step.Join) *JoinStatus {
	if len(spec.Requires) == 0 {
		return nil
	}
	round := join.LatestRound(spec)
	status := &JoinStatus{Succeeded: convertAll(round, publicUpstreamSuccess), Earlier: join.BeforeLatestRound(spec)}
	status.Missing = append(status.Missing, round.Missing(spec)...)
	return status
}

func publicUpstreamSuccess(s step.UpstreamSuccess) UpstreamSuccess {
	return UpstreamSuccess{
		Job: s.Job, Fire: s.Fire.Time(),
		Nominal:  s.Nominal.Time(),
		Received: s.Received.Time(),
	}
}
