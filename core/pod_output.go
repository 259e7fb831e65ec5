package core

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// The output of an active run is published in its own store record, so that any process can display
// it. Publishing is best effort: no run waits for it, and writes that the store rejects are
// skipped. The limits below apply no matter how much the handlers print.
const (
	outputDelay         = 2 * second       // minimum age of a run before its output is published
	outputInterval      = 2 * time.Second  // how often a pod publishes new output
	outputFleetBudget   = 256 << 10        // bytes per interval, divided among all pods
	outputMinBudget     = 16 << 10         // minimum bytes per interval for each pod
	maxOutputRuns       = MaxBatch         // maximum number of runs per pod with published output
	outputSweepInterval = 10 * time.Minute // how often a pod deletes output left by dead pods
)

// An outputPublisher periodically writes the output of the pod's active runs to the store.
type outputPublisher struct {
	g         *engine
	runs      func() []*heldRun // returns the runs that are older than outputDelay
	published map[*heldRun]*publishedOutput
}

// A publishedOutput tracks the store record that holds one run's output.
type publishedOutput struct {
	rec   Record // key, stripe and version only
	wrote int64
	at    time.Duration // monotonic time of the last write
}

// publishLongRuns publishes the new output of the runs that are older than outputDelay.
func (p *outputPublisher) publishLongRuns(context.Context) time.Duration {
	p.publish(p.runs())
	return afterInterval
}

// longRuns returns the runs that started at least outputDelay ago.
func (g *engine) longRuns(now clockReading) []*heldRun {
	var list []*heldRun
	for _, h := range g.runs.byClaim {
		if now.store-h.run.Fire < outputDelay { // skips short runs without taking their locks
			continue
		}
		h.mu.Lock()
		if h.began && now.store-h.started >= outputDelay {
			list = append(list, h)
		}
		h.mu.Unlock()
	}
	return list
}

// publish writes the new output of runs and deletes the output records of all other runs of this
// pod.
func (p *outputPublisher) publish(runs []*heldRun) {
	var ops []Op
	var of []*heldRun
	active := make(map[*heldRun]bool, len(runs))
	for _, h := range runs {
		active[h] = true
	}
	for h, t := range p.published {
		switch {
		case active[h]:
		case t.rec.Version == 0: // no record is known; if one exists, a sweep deletes it
			delete(p.published, h)
		default:
			ops, of = append(ops, Op{Old: t.rec, Delete: true}), append(of, h)
		}
	}
	ended := len(ops)
	wrote := make([]int64, ended, ended+len(runs))
	budget := p.budget()
	for _, h := range p.stalestFirst(runs) {
		t := p.published[h]
		text, n := h.out.since(t.wrote)
		if len(text) == 0 {
			continue
		}
		if budget -= len(text); budget < 0 && len(ops) > ended {
			break // this run goes first in the next interval
		}
		next := encodeOutput(text, n, p.g.clock.now().store)
		next.Key, next.Stripe = t.rec.Key, t.rec.Stripe
		ops, of, wrote = append(ops, Op{Old: t.rec, New: next}), append(of, h), append(wrote, n)
	}
	if len(ops) > 0 {
		p.send(ops, of, wrote)
	}
}

// budget returns the number of output bytes that this pod may write per interval.
func (p *outputPublisher) budget() int {
	pods := 1
	if v := p.g.shared.view.Load(); v != nil {
		pods = max(pods, len(v.all))
	}
	return max(outputMinBudget, outputFleetBudget/pods)
}

// stalestFirst returns the runs to publish, least recently published first. It tracks at most
// maxOutputRuns runs.
func (p *outputPublisher) stalestFirst(runs []*heldRun) []*heldRun {
	list := make([]*heldRun, 0, len(runs))
	for _, h := range runs {
		if p.published[h] == nil {
			if len(p.published) >= maxOutputRuns {
				continue
			}
			key := outputKey(h.spec.ID, h.run.Token)
			p.published[h] = &publishedOutput{rec: Record{Key: key, Stripe: StripeOf(key, p.g.stripes)}}
		}
		list = append(list, h)
	}
	slices.SortFunc(list, func(a, b *heldRun) int { return cmp.Compare(p.published[a].at, p.published[b].at) })
	return list
}

// send applies ops to the store and records which of them succeeded.
func (p *outputPublisher) send(ops []Op, of []*heldRun, wrote []int64) {
	ctx, cancel := context.WithTimeout(p.g.base, time.Second)
	defer cancel()
	a, err := p.g.store.Apply(ctx, ops)
	if err != nil {
		return // retried in the next interval
	}
	now := p.g.clock.now().mono
	for i, h := range of {
		r, t := &a.Results[i], p.published[h]
		switch {
		case ops[i].Delete && (r.Err == nil || errors.Is(r.Err, ErrConflict) && r.Current.Version == 0):
			delete(p.published, h)
		case r.Err == nil:
			t.rec.Version, t.wrote, t.at = r.Version, wrote[i], now
		case errors.Is(r.Err, ErrConflict): // the response to an earlier write was lost
			t.rec.Version = r.Current.Version
		}
	}
}

// sweep deletes the output records that dead pods left behind. These belong to runs that their
// job's record does not list.
func (p *outputPublisher) sweep(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, p.g.opts.SessionTTL)
	defer cancel()
	for recs, err := range listPages(ctx, p.g.store.List, ListQuery{Prefix: outputPrefix, Limit: listPage}) {
		if err != nil {
			break
		}
		deletions, err := p.orphanDeletions(ctx, recs)
		if err != nil {
			break
		}
		if len(deletions) > 0 {
			_, _ = p.g.store.Apply(ctx, deletions) // the next sweep retries failed deletions
		}
	}
	return afterInterval
}

// orphanDeletions returns delete operations for the output records that belong to no live run.
func (p *outputPublisher) orphanDeletions(ctx context.Context, outputs []Record) ([]Op, error) {
	writers := map[string][]uint64{} // fencing tokens of live runs, by job key
	for i := range outputs {
		if job, _, err := parseOutputKey(outputs[i].Key); err == nil {
			writers[jobPrefix+job] = nil
		}
	}
	jobs, err := p.g.store.Get(ctx, GetQuery{Keys: slices.Collect(maps.Keys(writers))})
	if err != nil {
		return nil, err
	}
	for i := range jobs {
		st, err := decodeState(jobs[i].State)
		if jobs[i].Version != 0 && err != nil {
			delete(writers, jobs[i].Key) // leave the decision to a pod that can decode the record
			continue
		}
		for j := range st.Runs {
			writers[jobs[i].Key] = append(writers[jobs[i].Key], st.Runs[j].Token)
		}
	}
	var ops []Op
	for i := range outputs {
		job, token, err := parseOutputKey(outputs[i].Key)
		if live, known := writers[jobPrefix+job]; err == nil && known && !slices.Contains(live, token) {
			old := outputs[i]
			old.Spec, old.State = nil, nil
			ops = append(ops, Op{Old: old, Delete: true})
		}
	}
	return ops, nil
}

// readOutputs reads what the runs with the given fencing tokens have published. The result has an
// entry for each token, which is empty if the run published nothing.
func readOutputs(ctx context.Context, store Store, job string, tokens []uint64) (map[uint64]Output, error) {
	keys := make([]string, len(tokens))
	for i, token := range tokens {
		keys[i] = outputKey(job, token)
	}
	recs, err := store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, err
	}
	outputs := make(map[uint64]Output, len(tokens))
	for i, token := range tokens {
		outputs[token], _ = decodeOutput(&recs[i]) // a corrupt record must not block the recovery
	}
	return outputs, nil
}

// awaitOutputs reports whether a step that recovers runs must be repeated with their published
// output. If so, it starts the read. If the read fails and the job has pending events, the runs are
// recovered without their output, because the events must be stored in time.
func (g *engine) awaitOutputs(j *heldJob, tokens []uint64) bool {
	missing := false
	for _, token := range tokens {
		_, known := j.outputs[token]
		missing = missing || !known
	}
	if !missing {
		return false
	}
	j.inFlight = true
	id := j.spec.ID
	g.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL/4)
		defer cancel()
		outputs, err := readOutputs(ctx, g.store, id, tokens)
		g.inbox.call(func(now clockReading) {
			j.inFlight, j.outputs = false, outputs
			switch {
			case err != nil && len(j.events) > 0:
				for _, token := range tokens {
					j.outputs = withEntry(j.outputs, token, Output{})
				}
			case err != nil:
				now.store += ownerRecheckInterval
			}
			g.jobs.timed.push(j, now.store)
		})
	})
	return true
}

// publisher returns the outputPublisher for this pod's runs.
func (p *pod) publisher() *outputPublisher {
	return &outputPublisher{g: p.engine, published: map[*heldRun]*publishedOutput{}, runs: func() (long []*heldRun) {
		if status := p.self.published.Load(); status != nil && status.busy == 0 {
			return nil // do not wake the event loop of an idle pod
		}
		p.call(func(now clockReading) { long = p.longRuns(now) })
		return long
	}}
}
