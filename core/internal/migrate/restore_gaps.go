package migrate

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A gapLog collects the fire times and the job states that a restore does not bring back. A write
// can be computed several times, so the latest entry for a job replaces the earlier ones.
type gapLog struct {
	mu        sync.Mutex
	skipped   map[string][]admintype.SkippedRange // by key
	restarted map[string]bool                     // by job ID
}

func newGapLog() *gapLog {
	return &gapLog{skipped: map[string][]admintype.SkippedRange{}, restarted: map[string]bool{}}
}

// setSkipped notes the fire times that a job has skipped. It does nothing if l is nil.
func (l *gapLog) setSkipped(key string, ranges []admintype.SkippedRange) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(ranges) == 0 {
		delete(l.skipped, key)
		return
	}
	l.skipped[key] = ranges
}

func (l *gapLog) addRestarted(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.restarted[strings.TrimPrefix(key, keyspace.JobPrefix)] = true
}

func (l *gapLog) skippedRanges() []admintype.SkippedRange {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []admintype.SkippedRange
	for _, key := range slices.Sorted(maps.Keys(l.skipped)) {
		all = append(all, l.skipped[key]...)
	}
	return all
}

func (l *gapLog) restartedJobs() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.restarted))
}

// skippedAmong returns the skipped fire times among the outcomes of a job. It leaves out the
// notifier's checks, because the next check makes up for them.
func skippedAmong(job *jobdef.Job, ended []step.EndedRun) []admintype.SkippedRange {
	if jobdef.OfNotifier(job.ID) && !job.IsNotification() {
		return nil
	}
	var ranges []admintype.SkippedRange
	for i := range ended {
		if o := &ended[i]; o.Kind == jobtype.SkippedMisfire {
			ranges = append(ranges, admintype.SkippedRange{
				Job:   job.ID,
				First: o.Run.Fire.Time(),
				Last:  max(o.Run.Fire, o.Through).Time(),
				Count: max(1, o.Count),
			})
		}
	}
	return ranges
}

// recallSkipped notes the fire times that an interrupted restore has skipped when it wrote the job
// here. If the job lacks that time, it notes those before the restore began.
func (r *restorer) recallSkipped(p, here *parcel) {
	if until := here.state.Transit.OrZero().SkippedUntil; until != 0 || !r.options.RunMissed {
		r.noteSkippedUntil(p, max(until, r.move.ID))
	}
}

// noteSkippedUntil notes the undecided fire times of a dumped job up to the given time.
func (r *restorer) noteSkippedUntil(p *parcel, until clock.Micros) {
	a := &arrival{Record: p.rec, state: p.state}
	if p.readable && r.advanceAt(until, a, step.Dead, step.Event{Type: step.EventSkipPassed, Until: until}) == nil {
		r.gaps.setSkipped(a.Key, a.skipped)
	}
}
