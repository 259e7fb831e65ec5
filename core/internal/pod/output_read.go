package pod

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// ReadOutputs reads what the runs with the given fencing tokens have published. The result has an
// entry for each token, which is empty if the run published nothing.
func ReadOutputs(ctx context.Context, store storeio.Store, job string, tokens []uint64) (map[uint64]step.Output, error) {
	keys := make([]string, len(tokens))
	for i, token := range tokens {
		keys[i] = step.OutputKey(job, token)
	}
	recs, err := store.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, err
	}
	outputs := make(map[uint64]step.Output, len(tokens))
	for i, token := range tokens {
		outputs[token], _ = step.DecodeOutput(&recs[i]) // a corrupt record must not block the recovery
	}
	return outputs, nil
}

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
	id := job.spec.ID
	pod.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL/4)
		defer cancel()
		outputs, err := ReadOutputs(ctx, pod.store, id, tokens)
		pod.inbox.call(func(now clock.Reading) {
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
