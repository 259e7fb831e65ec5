package core

import (
	"context"
	"iter"
	"maps"
	"time"
)

const (
	// defaultHeldWaiters is how many jobs a pod holds while they wait for slots in one group. The pod
	// parks further jobs in a line, where they cost nothing until their turn comes (R28).
	defaultHeldWaiters = 64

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
func (h *heldGroups) noteLine(l line, now time.Duration) {
	if h.lines[l] == nil {
		h.lines[l] = &heldLine{taken: map[*heldJob]bool{}}
	}
	h.lines[l].parkedAt = now
}

// shouldPark reports whether a job that needs a slot must go to the end of its line instead of
// requesting the slot.
func (h *heldGroups) shouldPark(j *heldJob, hg *heldGroup) bool {
	if j.line != nil || !j.spec.mayPark() {
		return false
	}
	if req := hg.requests[j]; req != nil {
		return req.refused && !hg.busy && h.lines[lineOf(j.spec)] != nil // a slot that is being granted would go unused
	}
	return h.lines[lineOf(j.spec)] != nil || len(hg.requests) >= maxHeldWaiters
}

// refillFromLines reads the head of each line from which this pod holds too few jobs. A draining pod
// takes none, because it would drop the jobs, and later jobs would overtake them.
func (g *engine) refillFromLines(now clockReading) {
	if g.drainState.at != 0 {
		return
	}
	for l, hl := range g.groups.lines {
		if hl.reading || now.mono < hl.next {
			continue
		}
		maps.DeleteFunc(hl.taken, func(j *heldJob, _ bool) bool { return j.line != hl || g.jobs.byKey[j.rec.Key] != j })
		if len(hl.taken) > maxHeldWaiters/2 || g.claimBudget(now) <= 0 {
			continue
		}
		hl.reading = true
		limit := maxHeldWaiters - len(hl.taken)
		g.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL)
			defer cancel()
			jobs, err := (&dueReader{g: g}).firstPage(ctx, l.query(limit))
			g.inbox.call(func(now clockReading) { g.takeFromLine(l, jobs, err, now) })
		})
	}
}

// takeFromLine starts to hold the jobs at the head of a line. Each job's next change moves it back
// to its own queue and names this pod as its holder. If several pods take the same job, that change
// decides between them.
func (g *engine) takeFromLine(l line, jobs []*heldJob, err error, now clockReading) {
	hl, taken, runnable := g.groups.lines[l], false, false
	for _, j := range jobs {
		if j.rec.Queue != waitingQueue || !g.canRun(j.spec) {
			continue
		}
		if runnable = true; g.jobs.byKey[j.rec.Key] == nil {
			j.line, hl.taken[j], g.jobs.byKey[j.rec.Key], taken = hl, true, j, true
			g.jobs.timed.push(j, now.store)
		}
	}
	switch hl.reading = false; {
	case taken:
	case err == nil && !runnable && now.mono-hl.parkedAt > lineLinger:
		delete(g.groups.lines, l)
	default:
		hl.next = now.mono + lineRecheck
	}
}

// firstPage reads and decodes the first page of a query for all stripes.
func (r *dueReader) firstPage(ctx context.Context, q DueQuery) ([]*heldJob, error) {
	for recs, err := range indexPages(ctx, r.g.store, r.g.stripes, q) {
		if err != nil {
			r.reportError(err)
			return nil, err
		}
		return r.decode(ctx, recs), nil
	}
	return nil, nil
}

// discoverLines looks for lines that have jobs. It guarantees that
// parked jobs are found after the pod that parked them has stopped.
func (r *dueReader) discoverLines(ctx context.Context) time.Duration {
	if breakLines {
		return afterInterval
	}
	for head, err := range lineHeads(ctx, r.g.store, r.g.stripes) {
		if err != nil {
			r.reportError(err)
			break
		}
		r.g.inbox.call(func(now clockReading) { r.g.groups.noteLine(lineAt(microsOf(head.Due)), now.mono) })
	}
	return afterInterval
}

// lineHeads returns an iterator over the first record of each line. It makes one query per line.
func lineHeads(ctx context.Context, store Store, stripes int) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		for q, found := (DueQuery{Queue: waitingQueue, Limit: 1}), true; found; {
			found = false
			for recs, err := range indexPages(ctx, store, stripes, q) {
				if err != nil {
					yield(Record{}, err)
					return
				}
				found, q.From = yield(recs[0], nil), (lineAt(microsOf(recs[0].Due)) + 1).position(0).time()
				break
			}
		}
	}
}
