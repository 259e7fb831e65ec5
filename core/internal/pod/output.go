package pod

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// The output of an active run is published in its own store record, so that any process can display
// it. Publishing is best effort: no run waits for it, and writes that the store rejects are
// skipped. The limits below apply no matter how much the handlers print.
const (
	outputDelay         = 2 * clock.Second   // minimum age of a run before its output is published
	outputInterval      = 2 * time.Second    // how often a pod publishes new output
	outputFleetBudget   = 256 << 10          // bytes per interval, divided among all pods
	outputMinBudget     = 16 << 10           // minimum bytes per interval for each pod
	maxOutputRuns       = storetype.MaxBatch // maximum number of runs per pod with published output
	outputSweepInterval = 10 * time.Minute   // how often a pod deletes output left by dead pods
)

// An outputPublisher periodically writes the output of the pod's active runs to the store.
type outputPublisher struct {
	pod       *Pod
	runs      func() []*heldRun // returns the runs that are older than outputDelay
	published map[*heldRun]*publishedOutput
}

// A publishedOutput tracks the store record that holds one run's output.
type publishedOutput struct {
	rec   storetype.Record // key, stripe and version only
	wrote int64
	at    time.Duration // monotonic time of the last write
}

// publisher returns the outputPublisher for this pod's runs.
func (pod *Pod) publisher() *outputPublisher {
	return &outputPublisher{pod: pod, published: map[*heldRun]*publishedOutput{}, runs: func() (long []*heldRun) {
		if status := pod.self.published.Load(); status != nil && status.busy == 0 {
			return nil // do not wake the event loop of an idle pod
		}
		pod.call(func(now clock.Reading) { long = pod.longRuns(now) })
		return long
	}}
}

// publishLongRuns publishes the new output of the runs that are older than outputDelay.
func (p *outputPublisher) publishLongRuns(context.Context) time.Duration {
	p.publish(p.runs())
	return duty.AfterInterval
}

// longRuns returns the runs that started at least outputDelay ago.
func (pod *Pod) longRuns(now clock.Reading) []*heldRun {
	var list []*heldRun
	for _, held := range pod.runs.byClaim {
		if now.Store-held.run.Fire < outputDelay { // skips short runs without taking their locks
			continue
		}
		held.mu.Lock()
		if held.began && now.Store-held.started >= outputDelay {
			list = append(list, held)
		}
		held.mu.Unlock()
	}
	return list
}

// publish writes the new output of runs and deletes the output records of all other runs of this
// pod.
func (p *outputPublisher) publish(runs []*heldRun) {
	var ops []storetype.Op
	var owners []*heldRun
	active := make(map[*heldRun]bool, len(runs))
	for _, held := range runs {
		active[held] = true
	}
	for held, output := range p.published {
		switch {
		case active[held]: // keep the record
		case output.rec.Version == 0: // no record is known; if one exists, a sweep deletes it
			delete(p.published, held)
		default:
			ops = append(ops, storetype.Op{Old: output.rec, Delete: true})
			owners = append(owners, held)
		}
	}

	ended := len(ops)
	wrote := make([]int64, ended, ended+len(runs))
	budget := p.budget()
	for _, held := range p.stalestFirst(runs) {
		output := p.published[held]
		text, n := held.output.since(output.wrote)
		if len(text) == 0 {
			continue
		}
		budget -= len(text)
		if budget < 0 && len(ops) > ended {
			break // this run goes first in the next interval
		}
		next := step.EncodeOutput(text, n, p.pod.clock.Now().Store)
		next.Key = output.rec.Key
		next.Stripe = output.rec.Stripe
		ops = append(ops, storetype.Op{Old: output.rec, New: next})
		owners = append(owners, held)
		wrote = append(wrote, n)
	}

	if len(ops) > 0 {
		p.send(ops, owners, wrote)
	}
}

// budget returns the number of output bytes that this pod may write per interval.
func (p *outputPublisher) budget() int {
	pods := 1
	if v := p.pod.shared.view.Load(); v != nil {
		pods = max(pods, len(v.All))
	}
	return max(outputMinBudget, outputFleetBudget/pods)
}

// stalestFirst returns the runs to publish, least recently published first. It tracks at most
// maxOutputRuns runs.
func (p *outputPublisher) stalestFirst(runs []*heldRun) []*heldRun {
	list := make([]*heldRun, 0, len(runs))
	for _, held := range runs {
		if p.published[held] == nil {
			if len(p.published) >= maxOutputRuns {
				continue
			}
			key := step.OutputKey(held.spec.ID, held.run.Token)
			p.published[held] = &publishedOutput{rec: storetype.Record{Key: key, Stripe: keyspace.StripeOf(key, p.pod.stripes)}}
		}
		list = append(list, held)
	}
	slices.SortFunc(list, func(a, b *heldRun) int { return cmp.Compare(p.published[a].at, p.published[b].at) })
	return list
}

// send applies ops to the store and records which of them succeeded. For each operation, owners
// holds the run, and wrote holds the total number of bytes that the run had written.
func (p *outputPublisher) send(ops []storetype.Op, owners []*heldRun, wrote []int64) {
	ctx, cancel := context.WithTimeout(p.pod.base, time.Second)
	defer cancel()
	applied, err := p.pod.store.Apply(ctx, ops)
	if err != nil {
		return // retried in the next interval
	}

	now := p.pod.clock.Now().Mono
	for i, held := range owners {
		result := &applied.Results[i]
		output := p.published[held]
		alreadyDeleted := errors.Is(result.Err, errs.ErrConflict) && result.Current.Version == 0
		deletionDone := result.Err == nil || alreadyDeleted
		switch {
		case ops[i].Delete && deletionDone:
			delete(p.published, held)
		case result.Err == nil:
			output.rec.Version = result.Version
			output.wrote = wrote[i]
			output.at = now
		case errors.Is(result.Err, errs.ErrConflict): // the response to an earlier write was lost
			output.rec.Version = result.Current.Version
		}
	}
}

// sweep deletes the output records that dead pods left behind. These belong to runs that their
// job's record does not list.
func (p *outputPublisher) sweep(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, p.pod.opts.SessionTTL)
	defer cancel()
	query := storetype.ListQuery{Prefix: keyspace.OutputPrefix, Limit: storeio.PageSize}
	for recs, err := range storeio.ListPages(ctx, p.pod.store.List, query) {
		if err != nil {
			break
		}
		deletions, err := p.orphanDeletions(ctx, recs)
		if err != nil {
			break
		}
		if len(deletions) > 0 {
			_, _ = p.pod.store.Apply(ctx, deletions) // the next sweep retries failed deletions
		}
	}
	return duty.AfterInterval
}

// orphanDeletions returns delete operations for the output records that belong to no live run.
func (p *outputPublisher) orphanDeletions(ctx context.Context, outputs []storetype.Record) ([]storetype.Op, error) {
	writers := map[string][]uint64{} // fencing tokens of live runs, by job key
	for i := range outputs {
		if job, _, err := step.ParseOutputKey(outputs[i].Key); err == nil {
			writers[keyspace.JobPrefix+job] = nil
		}
	}

	jobs, err := p.pod.store.Get(ctx, storetype.GetQuery{Keys: slices.Collect(maps.Keys(writers))})
	if err != nil {
		return nil, err
	}
	for i := range jobs {
		state, err := step.DecodeState(jobs[i].State)
		if jobs[i].Version != 0 && err != nil {
			delete(writers, jobs[i].Key) // leave the decision to a pod that can decode the record
			continue
		}
		for j := range state.Runs {
			writers[jobs[i].Key] = append(writers[jobs[i].Key], state.Runs[j].Token)
		}
	}
	var ops []storetype.Op
	for i := range outputs {
		job, token, err := step.ParseOutputKey(outputs[i].Key)
		if live, known := writers[keyspace.JobPrefix+job]; err == nil && known && !slices.Contains(live, token) {
			old := outputs[i]
			old.Spec = nil
			old.State = nil
			ops = append(ops, storetype.Op{Old: old, Delete: true})
		}
	}
	return ops, nil
}
