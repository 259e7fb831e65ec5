package web

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A snapshot is an immutable view of the cluster at one moment.
type snapshot struct {
	*health.Cluster

	problems  []health.Problem
	health    []health.Health // parallel to Jobs
	incidents []core.Outcome  // from the last 24 hours, newest first
	logEnd    time.Time       // end time of the newest incident, which may belong to a task
	logGap    time.Time       // incidents up to this time may have left the log before they were read
	byJob     map[string][]*core.Outcome
	upstream  map[string][]upstreamJob // by downstream job
	overview  func() *overviewResponse // computed once

	number    int       // sequence number
	read      time.Time // local time at which Now was read
	responses onceCache[string, readResult]
	events    onceCache[int, []eventResponse] // keyed by the sequence number of the earlier snapshot
}

const (
	incidentWindow = 24 * time.Hour   // how far back incidents are read
	lateWrite      = 10 * time.Second // how much later than a newer incident an older one may be written
)

// newSnapshot returns a snapshot with the facts of a survey that began at the given local time.
func newSnapshot(v *admin.Survey, read time.Time) *snapshot {
	x := &snapshot{Cluster: health.NewCluster(v), read: read, byJob: map[string][]*core.Outcome{}}
	x.Text = x.textOf
	return x
}

// A snapshotCache reads snapshots on demand and shares them between requests.
type snapshotCache struct {
	s        *admin.Client
	reader   *clusterwatch.Reader
	readLock chan struct{} // held by the goroutine that reads a new snapshot

	mu      sync.Mutex
	last    *snapshot
	read    time.Time     // when last was read; zero once a request has begun to replace it
	took    time.Duration // how long reading last took
	stale   bool          // whether this handler has changed a job since then
	changes chan struct{} // closed on the next change
	changed []string      // IDs of the last jobs that this handler has changed
}

func newSnapshotCache(reader *clusterwatch.Reader) *snapshotCache {
	return &snapshotCache{
		s: reader.Client, reader: reader,
		readLock: make(chan struct{}, 1), changes: make(chan struct{}),
	}
}

// nextChange returns a channel that is closed when a job is next changed through this handler.
func (f *snapshotCache) nextChange() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changes
}

// invalidate marks the snapshot as stale and wakes all streams, so that a change made through this
// handler is visible immediately.
func (f *snapshotCache) invalidate(job string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stale = true
	f.changed = append(f.changed[max(0, len(f.changed)-maxChanged+1):], job)
	close(f.changes)
	f.changes = make(chan struct{})
}

// cached returns the latest snapshot if it is recent enough, and nil otherwise.
func (f *snapshotCache) cached() *snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	age := time.Since(f.read)
	if f.last != nil && (!f.stale && age < clusterwatch.ReuseTime(f.took) || f.stale && age < f.took) {
		return f.last
	}
	return nil
}

// get returns a recent snapshot. It is at most about a second old, or several seconds in a cluster
// with many jobs.
func (f *snapshotCache) get(ctx context.Context) (*snapshot, error) {
	if x := f.cached(); x != nil {
		return x, nil
	}
	select {
	case f.readLock <- struct{}{}:
		defer func() { <-f.readLock }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if x := f.cached(); x != nil { // another request may have refreshed the snapshot in the meantime
		return x, nil
	}
	f.mu.Lock()
	old := f.last
	f.stale = false
	f.read = time.Time{}
	f.mu.Unlock()
	begin := time.Now()
	x, err := f.readAll(ctx, old)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		return nil, err
	}
	f.last, f.read, f.took = x, time.Now(), time.Since(begin)
	return x, nil
}

func (f *snapshotCache) readAll(ctx context.Context, old *snapshot) (*snapshot, error) {
	include, err := f.included(ctx, old)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	v, err := f.s.Survey(ctx, admin.SurveyQuery{Include: include})
	if err != nil {
		return nil, err
	}
	x := newSnapshot(v, began)
	if old != nil {
		x.number = old.number + 1
	}
	if err := f.reader.Complete(ctx, x.Cluster); err != nil {
		return nil, err
	}
	if err := f.readIncidents(ctx, x, old); err != nil {
		return nil, err
	}

	x.upstream = upstreamJobs(x.Jobs)
	x.problems = x.Problems()
	x.health = x.JobHealths()
	x.overview = sync.OnceValue(x.summary)
	return x, nil
}

// readIncidents reads the incidents that are new since the previous snapshot and combines them with
// the ones already known.
func (f *snapshotCache) readIncidents(ctx context.Context, x, old *snapshot) error {
	since, kept := x.Now.Add(-incidentWindow), []core.Outcome(nil)
	for o, err := range f.s.Outcomes(ctx, core.OutcomeQuery{Since: since, Limit: 1, Brief: true}) {
		if err != nil {
			return err
		}
		x.logEnd = o.Ended
	}
	if old != nil {
		if from := old.logEnd.Add(-lateWrite); from.After(since) {
			for i := range old.incidents {
				if o := &old.incidents[i]; o.Ended.Before(from) && !o.Ended.Before(since) {
					kept = append(kept, *o)
				}
			}
			since = from
		}
	}
	var err error
	if x.incidents, err = f.incidents(ctx, since); err != nil {
		return err
	}
	x.logGap, err = f.logGap(ctx, since)
	if err != nil {
		return err
	}
	if old != nil {
		x.logGap = explain.Later(x.logGap, old.logGap)
	}
	all := slices.Concat(x.incidents, kept)
	x.incidents = all[:0]
	for i := range all {
		if k, ok := x.find(all[i].Job); !ok || explain.Reconcile(&x.Jobs[k], &all[i]) {
			x.incidents = append(x.incidents, all[i])
		}
	}
	for i := range x.incidents {
		o := &x.incidents[i]
		x.byJob[o.Job] = append(x.byJob[o.Job], o)
	}
	return nil
}

// incidentLogSize is the number of incidents, including those of tasks, that every store keeps.
const incidentLogSize = 10_000

// logGap returns the time of the oldest incident if the log is full and does not reach back to since.
// Otherwise it returns the zero time.
func (f *snapshotCache) logGap(ctx context.Context, since time.Time) (time.Time, error) {
	ctx = admin.WithAccess(ctx, everything(false)) // the incidents of all scopes fill the log
	for _, err := range f.s.Outcomes(ctx, core.OutcomeQuery{Until: since, Limit: 1, Brief: true}) {
		return time.Time{}, err
	}
	var oldest time.Time
	entries := 0
	for o, err := range f.s.Outcomes(ctx, core.OutcomeQuery{Since: since, Brief: true}) {
		if err != nil {
			return time.Time{}, err
		}
		oldest = o.Ended
		entries++
	}
	if entries < incidentLogSize {
		return time.Time{}, nil
	}
	return oldest, nil
}

// detailedIncidents is the number of incidents that are read with their output. It is limited
// because the output requires reading each job's history.
const detailedIncidents = 200

// incidents reads the incidents since the given time, newest first. It keeps only the last line of
// each output, where most programs print their error.
func (f *snapshotCache) incidents(ctx context.Context, since time.Time) ([]core.Outcome, error) {
	var list []core.Outcome
	known := map[core.Trigger]bool{}
	read := func(q core.OutcomeQuery) error {
		q.SkipTasks = true
		for o, err := range f.s.Outcomes(ctx, q) {
			if err != nil {
				return err
			}
			if known[o.Trigger] && q.Brief {
				continue
			}
			known[o.Trigger] = true
			o.Output = explain.LastLine(explain.Tail(o.Output, o.Wrote))
			list = append(list, o)
		}
		return nil
	}
	err := read(core.OutcomeQuery{Since: since, Limit: detailedIncidents})
	if err == nil && len(list) == detailedIncidents {
		err = read(core.OutcomeQuery{Since: since, Until: list[len(list)-1].Ended.Add(time.Microsecond), Brief: true})
	}
	return list, err
}

// textOf looks up an outcome's error message in the incidents, because job listings omit it.
func (x *snapshot) textOf(o *core.Outcome) string {
	for _, i := range x.byJob[o.Job] {
		if i.Fire.Equal(o.Fire) {
			return explain.CauseOf(i)
		}
	}
	return ""
}

func (x *snapshot) pod(session string) *core.Pod { return health.PodOf(x.Pods, session) }

// find returns the index of a job in the snapshot, and whether the snapshot holds the job.
func (x *snapshot) find(id string) (int, bool) {
	return slices.BinarySearchFunc(x.Jobs, id, func(j core.JobStatus, id string) int { return strings.Compare(j.ID, id) })
}
