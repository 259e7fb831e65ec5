package pod

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	maxCommits = 2 // maximum batches in flight; more would only add latency

	// While only a few operations are in flight and the store is not congested, they wait only for the
	// network. A task with a free worker then gets a further batch.
	maxSmallCommits = 6
	fewOps          = 32
)

// A batch is a group commit: changes to several jobs that are sent to the store in one request.
type batch struct {
	jobs     []*heldJob
	ops      []storetype.Op
	applied  storetype.Applied
	err      error
	created  time.Duration // when the event loop started to build the batch
	sent     time.Duration
	received time.Duration
	states   []byte // shared buffer for the encoded states of all ops
}

// encode appends state to the batch's shared buffer and returns the encoded bytes.
func (b *batch) encode(state *step.State) []byte {
	from := len(b.states)
	b.states = step.AppendState(b.states, state)
	return b.states[from:len(b.states):len(b.states)]
}

// resend adds the job's pending change to b unmodified. It is used when the result of an earlier
// send is unknown (R1).
func (b *batch) resend(job *heldJob) {
	job.inFlight = true
	b.jobs = append(b.jobs, job)
	b.ops = append(b.ops, *job.change.op)
}

// commitState tracks the pod's writes to the store.
type commitState struct {
	inFlight       int           // number of batches in flight
	opsInFlight    int           // number of their operations
	overfull       bool          // the latest value of storetype.Applied.Overfull
	fullReportedAt time.Duration // when a full store was last reported
	completed      completionLog // recently stored completions

	spareBatches freeList[batch]
	spareChanges freeList[change]
}

// recycle keeps a batch's buffers for reuse. Every change in the batch must have a definite result, so that
// nothing still refers to the batch's operations.
func (c *commitState) recycle(b *batch) {
	clear(b.jobs)
	clear(b.ops)
	*b = batch{jobs: b.jobs[:0], ops: b.ops[:0], states: b.states[:0]}
	if cap(b.states) <= plan.MaxBatch<<10 { // a larger buffer is rarely needed again
		c.spareBatches.put(b, maxCommits+1)
	}
}

// A freeList keeps values for reuse. A sync.Pool would miss them whenever the event loop has moved to
// another thread.
type freeList[T any] []*T

func (l *freeList[T]) take() *T {
	if len(*l) == 0 {
		return new(T)
	}
	v := (*l)[len(*l)-1]
	*l = (*l)[:len(*l)-1]
	return v
}

func (l *freeList[T]) put(v *T, limit int) {
	if len(*l) < limit {
		*l = append(*l, v)
	}
}

// mayCommit reports whether the pod may send another batch.
func (pod *Pod) mayCommit() bool {
	c := &pod.commits
	forTask := c.inFlight < maxSmallCommits && c.opsInFlight < fewOps && pod.feed.NextLoaded() != nil
	return pod.store.Known() && (c.inFlight < maxCommits || forTask && !pod.client.Congestion.Congested())
}

func (opts *Options) commitTimeout() time.Duration { return max(opts.SessionTTL/2, time.Second) }

// sendBatch sends b in the background and posts the results to the inbox.
func (pod *Pod) sendBatch(b *batch) {
	pod.commits.inFlight++
	pod.commits.opsInFlight += len(b.ops)
	for i, job := range b.jobs {
		job.change.tries++
		job.change.op = &b.ops[i]
	}
	pod.loop.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, pod.opts.commitTimeout())
		defer cancel()
		b.sent = pod.clock.Now().Mono
		b.applied, b.err = pod.client.Store.Apply(ctx, b.ops)
		b.received = pod.clock.Now().Mono
		pod.clock.Observe(b.applied.Now, b.sent, b.received)
		pod.client.Congestion.Observe(b.applied.Results, b.sent, b.received)
		pod.inbox.batches.Send(pod.loop, b)
	})
}
