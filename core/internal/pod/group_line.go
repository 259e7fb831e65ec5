package pod

import (
	"context"
	"iter"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	lineDiscovery = 10 * time.Second       // how often a pod looks for lines that other pods created
	lineRecheck   = 100 * time.Millisecond // delay before a line that looked empty is read again
	lineLinger    = 2 * time.Second        // how long a line that looks empty is kept after a job was parked, because reads can be stale
)

// A heldLine is a line from which this pod takes jobs.
type heldLine struct {
	taken    map[*heldJob]bool // jobs taken from the line that still wait for a slot
	reading  bool              // a read is in progress
	next     time.Duration     // earliest monotonic time of the next read
	parkedAt time.Duration     // monotonic time at which the line was last known to have jobs
}

// noteLine records that a line has jobs.
func (h *heldGroups) noteLine(id step.Line, now time.Duration) {
	if h.lines[id] == nil {
		h.lines[id] = &heldLine{taken: map[*heldJob]bool{}}
	}
	h.lines[id].parkedAt = now
}

// shouldPark reports whether a job that needs a slot must go to the end of its line instead of
// requesting the slot.
func (h *heldGroups) shouldPark(job *heldJob, group *heldGroup) bool {
	if job.line != nil || !job.spec.MayPark() {
		return false
	}
	if request := group.requests[job]; request != nil {
		// A slot that is being granted would go unused.
		return request.refused && !group.busy && h.lines[step.LineOf(job.spec)] != nil
	}
	return h.lines[step.LineOf(job.spec)] != nil || len(group.requests) >= rules.MaxHeldWaiters
}

// refillFromLines reads the head of each line from which this pod holds too few jobs. A draining
// pod takes none, because it would drop the jobs, and later jobs would overtake them.
func (pod *Pod) refillFromLines(now clock.Reading) {
	if pod.drainState.at != 0 {
		return
	}
	for id, line := range pod.groups.lines {
		if line.reading || now.Mono < line.next {
			continue
		}
		maps.DeleteFunc(line.taken, func(job *heldJob, _ bool) bool { return job.line != line || pod.jobs.byKey[job.rec.Key] != job })
		if len(line.taken) > rules.MaxHeldWaiters/2 || pod.claimBudget(now) <= 0 {
			continue
		}

		line.reading = true
		limit := rules.MaxHeldWaiters - len(line.taken)
		pod.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL)
			defer cancel()
			jobs, err := (&dueReader{pod: pod}).firstPage(ctx, id.Query(limit))
			pod.inbox.call(func(now clock.Reading) { pod.takeFromLine(id, jobs, err, now) })
		})
	}
}

// takeFromLine starts to hold the jobs at the head of a line. Each job's next change moves it back
// to its own queue and names this pod as its holder. If several pods take the same job, that change
// decides between them.
func (pod *Pod) takeFromLine(id step.Line, jobs []*heldJob, err error, now clock.Reading) {
	line := pod.groups.lines[id]
	taken := false
	runnable := false
	for _, job := range jobs {
		if job.rec.Queue != keyspace.WaitingQueue || !pod.canRun(job.spec) {
			continue
		}
		runnable = true
		if pod.jobs.byKey[job.rec.Key] == nil {
			job.line = line
			line.taken[job] = true
			pod.jobs.byKey[job.rec.Key] = job
			taken = true
			pod.jobs.timed.push(job, now.Store)
		}
	}

	line.reading = false
	switch {
	case taken: // the line may have more jobs, so the next read need not wait
	case err == nil && !runnable && now.Mono-line.parkedAt > lineLinger:
		delete(pod.groups.lines, id)
	default:
		line.next = now.Mono + lineRecheck
	}
}

// firstPage reads and decodes the first page of a query for all stripes.
func (r *dueReader) firstPage(ctx context.Context, query storetype.DueQuery) ([]*heldJob, error) {
	for recs, err := range storeio.IndexPages(ctx, r.pod.store, r.pod.stripes, query) {
		if err != nil {
			r.reportError(err)
			return nil, err
		}
		return r.decode(ctx, recs), nil
	}
	return nil, nil
}

// discoverLines looks for lines that have jobs. It guarantees that parked jobs are found after the
// pod that parked them has stopped.
func (r *dueReader) discoverLines(ctx context.Context) time.Duration {
	if rules.BreakLines {
		return duty.AfterInterval
	}
	for head, err := range LineHeads(ctx, r.pod.store, r.pod.stripes) {
		if err != nil {
			r.reportError(err)
			break
		}
		r.pod.inbox.call(func(now clock.Reading) { r.pod.groups.noteLine(step.LineAt(clock.FromTime(head.Due)), now.Mono) })
	}
	return duty.AfterInterval
}

// LineHeads returns an iterator over the first record of each line. It makes one query per line.
func LineHeads(ctx context.Context, store storeio.Store, stripes int) iter.Seq2[storetype.Record, error] {
	return func(yield func(storetype.Record, error) bool) {
		q := storetype.DueQuery{Queue: keyspace.WaitingQueue, Limit: 1}
		for found := true; found; {
			found = false
			for recs, err := range storeio.IndexPages(ctx, store, stripes, q) {
				if err != nil {
					yield(storetype.Record{}, err)
					return
				}
				found = yield(recs[0], nil)
				q.From = (step.LineAt(clock.FromTime(recs[0].Due)) + 1).Position(0).Time()
				break
			}
		}
	}
}
