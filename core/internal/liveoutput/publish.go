// Package liveoutput publishes the output of a pod's active runs, each in its own store record, so that any
// process can display it. Publishing is best effort: no run waits for it, and a full store rejects it without
// affecting the run. A record is deleted when its run ends, or within ten minutes if the pod fails.
//
// A reader sees gaps if a run prints more than 8 KiB per second. A lost run keeps the output that its pod had
// published.
package liveoutput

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
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// The limits apply no matter how much the handlers print.
const (
	Delay               = 2 * clock.Second   // minimum age of a run before its output is published
	outputInterval      = 2 * time.Second    // how often a pod publishes new output
	outputFleetBudget   = 256 << 10          // bytes per interval, divided among all pods
	outputMinBudget     = 16 << 10           // minimum bytes per interval for each pod
	maxOutputRuns       = storetype.MaxBatch // maximum number of runs per pod with published output
	outputSweepInterval = 10 * time.Minute   // how often a pod deletes output left by dead pods
)

// A Source is the output of one run.
type Source struct {
	Job    string
	Token  uint64
	Buffer *Buffer
}

// Config holds what a publisher needs from its pod.
type Config struct {
	Client  *storeio.Client
	Stripes int
	Timeout time.Duration // of a sweep

	// Sources returns the runs that have started at least [Delay] ago, and the number of pods in the cluster.
	Sources func() (runs []Source, pods int)
}

// A Publisher periodically writes the output of a pod's runs to the store.
type Publisher struct {
	ctx       context.Context //nolint:containedctx // outlasts the duties, because Close must know the result of every write
	config    Config
	published map[Source]*publishedOutput
}

// New returns the publisher of a pod. Its writes end with ctx.
func New(ctx context.Context, config Config) *Publisher {
	return &Publisher{ctx: ctx, config: config, published: map[Source]*publishedOutput{}}
}

// Duties returns the publisher's periodic work.
func (p *Publisher) Duties() []duty.Duty {
	publish := func(context.Context) time.Duration {
		p.publish(p.config.Sources())
		return duty.AfterInterval
	}
	return []duty.Duty{{On: duty.EveryPod, Interval: outputInterval, Run: publish}, {On: duty.EveryPod, Interval: outputSweepInterval, Run: p.sweep}}
}

// Close deletes the pod's records, after the duties have stopped.
func (p *Publisher) Close() { p.publish(nil, 1) }

// A publishedOutput tracks the store record that holds one run's output.
type publishedOutput struct {
	rec   storetype.Record // key, stripe and version only
	wrote int64
	at    time.Duration // monotonic time of the last write
}

// publish writes the new output of runs and deletes the output records of all other runs of this
// pod.
func (p *Publisher) publish(runs []Source, pods int) {
	var ops []storetype.Op
	var owners []Source
	active := make(map[Source]bool, len(runs))
	for _, run := range runs {
		active[run] = true
	}
	for run, output := range p.published {
		switch {
		case active[run]: // keep the record
		case output.rec.Version == 0: // no record is known; if one exists, a sweep deletes it
			delete(p.published, run)
		default:
			ops = append(ops, storetype.Op{Old: output.rec, Delete: true})
			owners = append(owners, run)
		}
	}

	for _, run := range runs {
		if p.published[run] == nil && len(p.published) < maxOutputRuns {
			key := step.OutputKey(run.Job, run.Token)
			p.published[run] = &publishedOutput{rec: storetype.Record{Key: key, Stripe: keyspace.StripeOf(key, p.config.Stripes)}}
		}
	}
	runs = slices.DeleteFunc(runs, func(run Source) bool { return p.published[run] == nil })
	slices.SortFunc(runs, func(a, b Source) int { return cmp.Compare(p.published[a].at, p.published[b].at) }) // stalest first

	ended := len(ops)
	wrote := make([]int64, ended, ended+len(runs))
	budget := max(outputMinBudget, outputFleetBudget/max(pods, 1))
	for _, run := range runs {
		output := p.published[run]
		text, n := run.Buffer.since(output.wrote)
		if len(text) == 0 {
			continue
		}
		budget -= len(text)
		if budget < 0 && len(ops) > ended {
			break // this run goes first in the next interval
		}
		next := step.EncodeOutput(text, n, p.config.Client.Clock.Now().Store)
		next.Key = output.rec.Key
		next.Stripe = output.rec.Stripe
		ops = append(ops, storetype.Op{Old: output.rec, New: next})
		owners = append(owners, run)
		wrote = append(wrote, n)
	}

	if len(ops) > 0 {
		p.send(ops, owners, wrote)
	}
}

// send applies ops to the store and records which of them succeeded. For each operation, owners
// holds the run, and wrote holds the total number of bytes that the run had written.
func (p *Publisher) send(ops []storetype.Op, owners []Source, wrote []int64) {
	ctx, cancel := context.WithTimeout(p.ctx, time.Second)
	defer cancel()
	applied, err := p.config.Client.Store.Apply(ctx, ops)
	if err != nil {
		return // retried in the next interval
	}

	now := p.config.Client.Clock.Now().Mono
	for i, run := range owners {
		result := &applied.Results[i]
		output := p.published[run]
		alreadyDeleted := errors.Is(result.Err, errs.ErrConflict) && result.Current.Version == 0
		deletionDone := result.Err == nil || alreadyDeleted
		switch {
		case ops[i].Delete && deletionDone:
			delete(p.published, run)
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
func (p *Publisher) sweep(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, p.config.Timeout)
	defer cancel()
	query := storetype.ListQuery{Prefix: keyspace.OutputPrefix, Limit: storeio.PageSize}
	for recs, err := range storeio.ListPages(ctx, p.config.Client.Store.List, query) {
		if err != nil {
			break
		}
		deletions, err := p.orphanDeletions(ctx, recs)
		if err != nil {
			break
		}
		if len(deletions) > 0 {
			_, _ = p.config.Client.Store.Apply(ctx, deletions) // the next sweep retries failed deletions
		}
	}
	return duty.AfterInterval
}

// orphanDeletions returns delete operations for the output records that belong to no live run.
func (p *Publisher) orphanDeletions(ctx context.Context, outputs []storetype.Record) ([]storetype.Op, error) {
	writers := map[string][]uint64{} // fencing tokens of live runs, by job key
	for i := range outputs {
		if job, _, err := step.ParseOutputKey(outputs[i].Key); err == nil {
			writers[keyspace.JobPrefix+job] = nil
		}
	}

	jobs, err := p.config.Client.Store.Get(ctx, storetype.GetQuery{Keys: slices.Collect(maps.Keys(writers))})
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

// Read reads what the runs with the given fencing tokens have published. The result has an
// entry for each token, which is empty if the run published nothing.
func Read(ctx context.Context, store storeio.Store, job string, tokens []uint64) (map[uint64]jobtype.Output, error) {
	keys := make([]string, len(tokens))
	for i, token := range tokens {
		keys[i] = step.OutputKey(job, token)
	}
	recs, err := store.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, err
	}
	outputs := make(map[uint64]jobtype.Output, len(tokens))
	for i, token := range tokens {
		outputs[token], _ = step.DecodeOutput(&recs[i]) // a corrupt record must not block the recovery
	}
	return outputs, nil
}
