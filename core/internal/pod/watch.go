package pod

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/watchgap"
)

// watchSetup is the time allowed for a watch to subscribe. Not every Store reports when it has.
const watchSetup = 200 * time.Millisecond

// watchOverlap is how long a watch continues after its successor has started.
const watchOverlap = time.Second

// watch receives change notifications from the store until ctx ends. It starts a new watch whenever
// the filter changes. The watches overlap, so the pod can receive a notification twice.
func (r *dueReader) watch(ctx context.Context) {
	var watches sync.WaitGroup
	defer watches.Wait()
	var filter, needed watchFilter
	for ctx.Err() == nil {
		watching, stop := context.WithCancel(filter.apply(ctx))
		watches.Go(func() { r.subscribe(watching) })
		filter, needed = r.pod.nextFilter(ctx, filter, needed)
		watches.Go(func() {
			clock.Sleep(ctx, watchOverlap)
			stop()
		})
	}
}

// subscribe runs one watch. It rereads the sessions once the watch has subscribed, because no
// notification arrives for a pod that joined just before. Pods with different views of the membership
// can leave a stripe unassigned until the next heartbeat.
func (r *dueReader) subscribe(ctx context.Context) {
	var reported atomic.Bool
	ctx = watchgap.WithCallback(ctx, func() {
		reported.Store(true)
		r.pod.shared.scan.noteGap()
		clock.Signal(r.pod.controlChanged) // a hold may have begun or ended
	})
	for ctx.Err() == nil {
		reported.Store(false)
		reread := time.AfterFunc(watchSetup, func() {
			r.pod.fleet.sessions.Refresh()
			if !reported.Load() {
				watchgap.Report(ctx)
			}
		})
		err := r.pod.store.Watch(ctx, r.pod.noteChange)
		reread.Stop()
		if err != nil {
			r.reportError(err)
			clock.Sleep(ctx, time.Second)
		}
	}
}

// noteChange passes a notification to the part of the pod that it concerns. Any goroutine may call it.
func (pod *Pod) noteChange(c storetype.Change) {
	switch {
	case c.Key == "" && pod.shared.view.Load().Large(): // the next roster announces the changed session
	case c.Key == "", c.Key == keyspace.RosterKey:
		pod.fleet.sessions.Refresh()
	default:
		pod.noteRecordChange(c)
	}
}

func (pod *Pod) noteRecordChange(c storetype.Change) {
	pod.host.Changed(c.Key)
	switch {
	case c.Key == keyspace.MetaKey, c.Key == keyspace.MaintenanceKey, c.Key == keyspace.OverridesKey:
		clock.Signal(pod.controlChanged)
	case strings.HasPrefix(c.Key, keyspace.AuditPrefix): // an audit entry makes no job due
	default:
		pod.shared.idle.end(pod.clock.Now().Mono)
		pod.inbox.hint(c)
	}
}

// readChanged fetches the records named in change notifications, if they concern this pod:
//
//   - jobs that the pod holds;
//   - every-pod jobs that may have a run for this pod, and retries that may be handed to it;
//   - entries assigned to this pod in buckets that were already prefetched.
//
// The records are read in the background and passed to handleRecord.
func (pod *Pod) readChanged(hints []storetype.Change, now clock.Reading) {
	var keys, broadcasts []string
	for i := range hints {
		c := &hints[i]
		due := clock.FromTime(c.Due)
		pod.slots.Changed(c.Key)
		pod.noteLaneChange(c, now)
		job := pod.jobs.byKey[c.Key]
		if job != nil && c.Version == job.rec.Version && job.spec.WaitsInLane() {
			continue // the pod's own write
		}
		if job == nil {
			if c.Queue == keyspace.WaitingQueue {
				continue
			}
			if due%clock.Millisecond == step.BroadcastMark {
				broadcasts = append(broadcasts, c.Key)
			}
			if due == 0 || !pod.shared.wasRead(due, now.Store) || pod.session.id == "" {
				continue
			}
			assignment := pod.fleet.assigner.ForBucket(c.Queue, assign.BucketOf(max(due, now.Store)))
			if assignment.RankOf(keyspace.StripeOf(c.Key, pod.stripes), pod.session.id) != 0 {
				continue
			}
		}
		keys = append(keys, c.Key)
	}

	slices.Sort(keys)
	for page := range slices.Chunk(slices.Compact(keys), storetype.MaxBatch) {
		pod.fetch(page)
	}
	for page := range slices.Chunk(broadcasts, storetype.MaxBatch) {
		pod.fetchWhere(page, func(r *storetype.Record) bool {
			session := pod.fleet.sessions.Session().ID
			return hasAssignedRunIn(r, session) || namesHolder(r, session)
		})
	}
}
