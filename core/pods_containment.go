package core

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// An Ejection says that a pod leaves the attempts of a handler in a queue to the other pods, because its
// own keep failing. The pod takes an occasional trial, and the ejection ends when one succeeds.
type Ejection struct {
	Queue   string    `json:"queue"`
	Handler string    `json:"handler"`
	Since   time.Time `json:"since"`
}

// EjectionFor returns the ejection that applies to a job, or nil.
func (p *Pod) EjectionFor(job *Job) *Ejection {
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

func publicEjections(failures []fleet.Failure) (ejections []Ejection) {
	for _, failure := range failures {
		if failure.Ejected != 0 {
			handler, _ := jobdef.SplitHandler(failure.Handler)
			ejections = append(ejections, Ejection{Queue: failure.Queue, Handler: handler, Since: failure.Ejected.Time()})
		}
	}
	return ejections
}
