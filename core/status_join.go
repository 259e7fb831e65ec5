package core

import (
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// joinStatusOf returns nil if the job requires no upstream jobs.
func joinStatusOf(spec *jobdef.Spec, join step.Join) *jobtype.JoinStatus {
	if len(spec.Requires) == 0 {
		return nil
	}
	round := join.LatestRound(spec)
	status := &jobtype.JoinStatus{Succeeded: format.ConvertAll(round, publicUpstreamSuccess), Earlier: join.BeforeLatestRound(spec)}
	status.Missing = append(status.Missing, round.Missing(spec)...)
	return status
}

func publicUpstreamSuccess(s step.UpstreamSuccess) jobtype.UpstreamSuccess {
	return jobtype.UpstreamSuccess{
		Job: s.Job, Fire: s.Fire.Time(),
		Nominal:  s.Nominal.Time(),
		Received: s.Received.Time(),
	}
}
