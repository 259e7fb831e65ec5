package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	maxCommits = 2 // maximum batches in flight; more would only add latency

	// While only a few operations are in flight, they wait for the network and not for the store. A
	// task with a free worker then gets a further batch.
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
	spareBatches   []*batch      // free list of batches
	spareChanges   []*change     // free list of changes
}

// recycle puts a batch's buffers on the free list. Every change in the batch must have a definite
// result, so that nothing still refers to the batch's operations.
func (c *commitState) recycle(b *batch) {
	if len(c.spareBatches) == maxBatches || cap(b.states) > plan.MaxBatch<<10 {
		return
	}
	clear(b.jobs)
	clear(b.ops)
	c.spareBatches = append(c.spareBatches, &batch{jobs: b.jobs[:0], ops: b.ops[:0], states: b.states[:0]})
}

// maxBatches is the size of the batch free list: one for each batch in flight, plus one for the
// batch being built.
const maxBatches = maxCommits + 1

// takeSpare takes a value from a free list, or allocates one if the list is empty.
func takeSpare[T any](kept *[]*T) *T {
	last := len(*kept) - 1
	if last < 0 {
		return new(T)
	}
	v := (*kept)[last]
	*kept = (*kept)[:last]
	return v
}

// mayCommit reports whether the pod may send another batch.
func (pod *Pod) mayCommit() bool {
	c := &pod.commits
	forTask := c.inFlight < maxSmallCommits && c.opsInFlight < fewOps && pod.feed.NextLoaded() != nil
	return pod.store.Known() && (c.inFlight < maxCommits || forTask)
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
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pod.opts.commitTimeout())
		defer cancel()
		b.sent = pod.clock.Now().Mono
		b.applied, b.err = pod.client.Store.Apply(ctx, b.ops)
		b.received = pod.clock.Now().Mono
		pod.clock.Observe(b.applied.Now, b.sent, b.received)
		pod.inbox.batches.Put(b)
		pod.loop.Wake()
	})
}

// splitBatch resends a rejected batch in two halves, so that one invalid operation does not block
// the others.
func (pod *Pod) splitBatch(b *batch) {
	for half := range slices.Chunk(b.jobs, (len(b.jobs)+1)/2) {
		h := &batch{jobs: half, created: b.created}
		for _, job := range half {
			h.ops = append(h.ops, *job.change.op)
		}
		pod.sendBatch(h)
	}
}
