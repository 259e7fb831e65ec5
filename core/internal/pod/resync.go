package pod

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// resync repairs what the store may have lost in a failover or a rollback (R19).
func (pod *Pod) resync(now clock.Reading, newEpoch bool) { //nolint:revive // the flag describes the change
	if newEpoch {
		pod.env.Since = now.Store // the other pods need time to renew their restored claims
		pod.stale.all = !simswitch.BreakOldEpoch
	}
	pod.slots.Distrust()
	pod.loop.Go(pod.groups.findRestored)

	completions := pod.commits.completed.take(now.Mono)
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(completions)), storeio.PageSize) {
		pod.loop.Go(func(ctx context.Context) {
			jobs := pod.finder.Read(ctx, keys)
			pod.loop.Post(func(now clock.Reading) {
				for _, read := range jobs {
					pod.resendCompletions(read, completions[read.Rec.Key], now)
				}
			})
		})
	}
}

// resendCompletions queues the completions whose runs the record still lists as active.
func (pod *Pod) resendCompletions(read *finder.Job, events []step.Event, now clock.Reading) {
	events = slices.DeleteFunc(events, func(event step.Event) bool { return read.State.ByClaim(event.Claim) == nil })
	if len(events) == 0 {
		return
	}
	job := pod.jobs[read.Rec.Key]
	if job == nil {
		job = pod.jobs.hold(read)
	}
	job.events = append(job.events, events...)
	if !job.awaitsStore() {
		pod.requeue(job, now)
	}
}

// staleJobs lists the jobs whose records the pod read in an earlier epoch. A restored store can reuse version
// numbers, so compare-and-set does not protect a change computed from such a record.
type staleJobs struct {
	all  bool // the epoch has changed in this round
	list []*heldJob
}

// refreshStale drops or rereads the stale jobs. A job with a request in flight stays listed until the response
// arrives, because a failed request returns no record.
func (pod *Pod) refreshStale() {
	if pod.stale.all {
		pod.finder.ForgetDefinitions()
		pod.stale = staleJobs{list: slices.Collect(maps.Values(pod.jobs))}
	}
	pod.stale.list = slices.DeleteFunc(pod.stale.list, func(job *heldJob) bool {
		switch {
		case pod.jobs[job.Rec.Key] != job: // the pod has already dropped the job
		case job.inFlight:
			return false
		case job.change == nil && len(job.runs) == 0 && len(job.events) == 0:
			pod.forget(job)
		default:
			pod.reread(job)
		}
		return true
	})
}

// A sentCompletion is a run completion that the store has acknowledged. A failover can lose an
// acknowledged write. The record would then show a live pod holding a run that the pod has already
// forgotten, so pods keep recent completions and resend them (R8).
type sentCompletion struct {
	key    string
	at     time.Duration // monotonic time of the acknowledgement
	result step.RunResult
}

// Limits of the completion log, which holds at most about 50,000 entries.
const (
	completionRetention = time.Minute
	completionChunkSize = 512
	maxCompletionChunks = 98
)

// A completionLog holds the completions of the last minute, oldest first. It stores them in chunks,
// so that appending and expiring never copy entries.
type completionLog struct{ chunks [][]sentCompletion }

// add appends a completion. Before it starts a new chunk, it drops the expired chunks, and the
// oldest one if the log is full.
func (l *completionLog) add(key string, event *step.Event, now time.Duration) {
	if len(l.chunks) == 0 || len(l.chunks[len(l.chunks)-1]) == completionChunkSize {
		expired := func(chunk []sentCompletion) bool { return now-chunk[len(chunk)-1].at > completionRetention }
		l.chunks = slices.DeleteFunc(l.chunks, expired)
		if len(l.chunks) == maxCompletionChunks {
			l.chunks = slices.Delete(l.chunks, 0, 1)
		}
		l.chunks = append(l.chunks, make([]sentCompletion, 0, completionChunkSize))
	}
	last := &l.chunks[len(l.chunks)-1]
	*last = append(*last, sentCompletion{key: key, at: now, result: event.RunResult})
}

// take empties the log, and returns the completions of the last minute by record key.
func (l *completionLog) take(now time.Duration) map[string][]step.Event {
	byKey := map[string][]step.Event{}
	for _, chunk := range l.chunks {
		for i := range chunk {
			if c := &chunk[i]; now-c.at <= completionRetention {
				byKey[c.key] = append(byKey[c.key], step.Event{Type: step.EventFinished, RunResult: c.result})
			}
		}
	}
	*l = completionLog{}
	return byKey
}
