package finder

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// scanLongLines reads the long lines whole. It finds the tasks that wait behind another lane or behind
// tasks that no pod can run, and those whose deadline has passed. Its passes are slow and rare, unless
// the pod may have missed such a task. A pass in progress does not count then, because it may be past
// that task.
func (r *reader) scanLongLines(ctx context.Context, lanes Lanes) {
	var nextUrgent, nextRoutine time.Duration
	for r.deep.pending(lanesMissing) && ctx.Err() == nil || r.deep.wait(ctx, forever) {
		r.deep.take(linesListed)
		if now := r.clock.Now().Mono; r.deep.pending(lanesMissing) {
			clock.Sleep(ctx, nextUrgent-now)
		} else if now < nextRoutine {
			continue
		}

		began := r.clock.Now().Mono
		entries, took := r.readLongLines(ctx, lanes)
		nextUrgent = began + scanRestRatio*took
		nextRoutine = r.clock.Now().Mono + pace{5 * time.Second, 1, 10 * time.Minute}.pauseAfter(time.Duration(entries)*restPerEntry)
	}
}

// readLongLines makes one pass, and returns what it has cost. The lines alternate, so that a long one
// delays no others.
func (r *reader) readLongLines(ctx context.Context, lanes Lanes) (entries int, total time.Duration) {
	urgent := r.deep.take(lanesMissing)
	var scans []scan
	for _, line := range *r.longLines.Load() {
		if s := linesOf(line, line+1, lanes.StripesToSearch(line), simswitch.ScanPage); s.inPass() {
			scans = append(scans, s)
		}
	}

	for len(scans) > 0 && ctx.Err() == nil && r.TakesTasks() { // a pod that takes tasks again makes a new pass
		began := r.clock.Now().Mono
		recs, err := r.next(ctx, &scans[0])
		if err != nil {
			lanes.ScanFailed()
			clock.Sleep(ctx, assign.SweepInterval)
			continue
		}
		if len(recs) > 0 {
			scans = append(scans, scans[0])
			r.postScanned(ctx, lanes, recs, r.observe(recs), noLine)
		}
		scans = scans[1:]

		took := r.clock.Now().Mono - began
		entries += len(recs)
		total += took
		next := pace{ratio: 1, longest: time.Second}
		if !urgent && !r.deep.pending(lanesMissing) {
			next = pace{assign.SweepInterval, scanRestRatio, time.Second}
		} else if r.Load().TaskBacklog { // a missed task would get only its share of the workers
			next = pace{time.Millisecond, scanRestRatio, time.Second}
		}
		clock.Sleep(ctx, next.pauseAfter(took))
	}
	return entries, total
}
