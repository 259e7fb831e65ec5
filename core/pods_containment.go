package core

import (
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// EjectionFor returns the ejection that applies to a job, or nil.
func (p *Pod) EjectionFor(job *Job) *admintype.Ejection {
	if len(p.Ejections) == 0 || job.EveryPod != "" {
		return nil
	}
	definition := job.internal()
	for i := range p.Ejections {
		if e := &p.Ejections[i]; e.Queue == definition.QueueName() && e.Handler == definition.HandlerName() {
			return e
		}
	}
	return nil
}

func publicEjections(failures []fleet.Failure) (ejections []admintype.Ejection) {
	for _, failure := range failures {
		if failure.Ejected != 0 {
			handler, _ := jobdef.SplitHandler(failure.Handler)
			ejections = append(ejections, admintype.Ejection{Queue: failure.Queue, Handler: handler, Since: failure.Ejected.Time()})
		}
	}
	return ejections
}
