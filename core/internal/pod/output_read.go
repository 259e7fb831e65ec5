package pod

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/liveoutput"
	"github.com/belfry-io/belfry/core/internal/step"
)

// awaitOutputs reports whether a state transition that recovers runs must be repeated with their
// published output. If so, it starts the read. If the read fails and the job has pending events,
// the runs are recovered without their output, because the events must be stored in time.
func (pod *Pod) awaitOutputs(job *heldJob, tokens []uint64) bool {
	missing := false
	for _, token := range tokens {
		_, known := job.outputs[token]
		missing = missing || !known
	}
	if !missing {
		return false
	}

	job.inFlight = true
	id := job.Spec.ID
	pod.loop.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, pod.opts.SessionTTL/4)
		defer cancel()
		outputs, err := liveoutput.Read(ctx, pod.client.Store, id, tokens)
		pod.loop.Post(func(now clock.Reading) {
			job.inFlight = false
			job.outputs = outputs
			switch {
			case err != nil && len(job.events) > 0:
				for _, token := range tokens {
					job.outputs = lazymap.Set(job.outputs, token, step.Output{})
				}
			case err != nil:
				now.Store += step.OwnerRecheckInterval
			}
			pod.plan.SetTimer(&job.entry, now.Store)
		})
	})
	return true
}
