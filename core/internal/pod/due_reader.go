package pod

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// Page sizes for reads from the store.
const (
	pageSize         = 256
	prefetchPageSize = storetype.MaxBatch // the most records whose definitions one Get can fetch
)

// A dueReader reads and decodes job records for the pod. Each reading goroutine has its own
// dueReader.
type dueReader struct {
	g        *Pod
	assigner assign.Assigner
	view     *fleet.View
}

func (g *Pod) newReader() *dueReader {
	return &dueReader{g: g, assigner: assign.NewAssigner(g.stripes)}
}

// decode decodes records and fetches the definitions that are not cached. It reports and skips
// records that it cannot decode. Such a record may use a newer format that a newer pod can read.
func (r *dueReader) decode(ctx context.Context, recs []storetype.Record) []*heldJob {
	out := make([]*heldJob, 0, len(recs))
	var missing []string
	for i := range recs {
		rec := &recs[i]
		if rec.Version == 0 {
			out = append(out, &heldJob{rec: *rec})
			continue
		}
		if meta.IsSealed(rec.State) {
			continue // a pod that holds the job finds the seal with its next write
		}
		st, err := step.DecodeState(rec.State)
		if err != nil {
			r.g.reportUnreadable(rec.Key, err)
			continue
		}
		sp := r.spec(rec, st.SpecRev)
		if sp == nil {
			missing = append(missing, rec.Key)
			continue
		}
		if sp.Problem != nil {
			r.g.reportUnreadable(rec.Key, sp.Problem)
			continue
		}
		j := &heldJob{rec: *rec, st: st, spec: sp, due: clock.FromTime(rec.Due)}
		j.rec.Spec, j.rec.State = nil, nil
		out = append(out, j)
	}
	if len(missing) == 0 {
		return out
	}
	full, err := r.g.store.Get(ctx, storetype.GetQuery{Keys: missing, Spec: true})
	if err != nil {
		r.reportError(err)
		return out
	}
	return append(out, r.decode(ctx, withSpec(full))...)
}

// withSpec filters out records that have no definition. They are not jobs, or they were just
// deleted.
func withSpec(recs []storetype.Record) []storetype.Record {
	out := recs[:0]
	for i := range recs {
		if len(recs[i].Spec) > 0 {
			out = append(out, recs[i])
		}
	}
	return out
}

// spec returns a record's definition from the cache or from the record itself. It returns nil if
// neither has it.
func (r *dueReader) spec(rec *storetype.Record, rev uint64) *jobdef.Spec {
	if sp := r.g.specs.Get(rec.Key, rev); sp != nil {
		return sp
	}
	if len(rec.Spec) == 0 {
		return nil
	}
	sp, err := jobdef.DecodeSpec(rec.Spec)
	if err != nil {
		sp = &jobdef.Spec{Rev: rev, Problem: err} // cache the failure to avoid repeated reads
	}
	r.g.specs.Put(rec.Key, sp)
	return sp
}

// reportError reports a failed read, unless the read was cancelled.
func (r *dueReader) reportError(err error) {
	if !errors.Is(err, context.Canceled) {
		r.g.markStoreDown(err)
	}
}

// stripes returns up to n consecutive stripe numbers, starting at from.
func (r *dueReader) stripes(from, n int) []int {
	all := make([]int, 0, n)
	for i := from; i < min(from+n, r.g.stripes); i++ {
		all = append(all, i)
	}
	return all
}

// refreshView loads the latest cluster view. It returns false if there is no view yet or the pod is
// not claiming.
func (r *dueReader) refreshView() bool {
	v := r.g.shared.view.Load()
	if v == nil || r.g.shared.notClaiming.Load() {
		return false
	}
	if v != r.view {
		r.view = v
		r.assigner.SetPods(v.Pods)
	}
	return true
}

// watchSetup is the time allowed for a watch to subscribe. A Store does not report when it has.
const watchSetup = 200 * time.Millisecond

// watch receives change notifications from the store. It rereads the sessions once the watch has
// subscribed, because no notification arrives for a pod that joined just before. Pods with
// different views of the membership can leave a stripe unassigned until the next heartbeat.
func (r *dueReader) watch(ctx context.Context) {
	for ctx.Err() == nil {
		reread := time.AfterFunc(watchSetup, func() {
			r.g.fleet.sessions.Refresh()
			clock.Signal(r.g.controlChanged)
		})
		err := r.g.store.Watch(ctx, func(c storetype.Change) {
			if c.Key == "" {
				r.g.fleet.sessions.Refresh()
				return
			}
			r.g.host.Changed(c.Key)
			switch {
			case c.Key == keyspace.MetaKey, c.Key == keyspace.MaintenanceKey:
				clock.Signal(r.g.controlChanged)
				return
			case strings.HasPrefix(c.Key, keyspace.AuditPrefix):
				return // an audit entry makes no job due
			}
			r.g.shared.idle.end(r.g.clock.Now().Mono)
			r.g.inbox.hint(c)
		})
		reread.Stop()
		if err != nil {
			r.reportError(err)
			clock.Sleep(ctx, time.Second)
		}
	}
}

// readChanged fetches the records named in change notifications, if they concern this pod:
//
//   - jobs that the pod holds;
//   - every-pod jobs that may have a run for this pod;
//   - entries assigned to this pod in buckets that were already prefetched.
//
// The records are read in the background and passed to handleRecord.
func (g *Pod) readChanged(hints []storetype.Change, now clock.Reading) {
	var keys, broadcasts []string
	for i := range hints {
		c := &hints[i]
		due := clock.FromTime(c.Due)
		if len(g.groups.byName) > 0 {
			g.groups.markStale(c.Key)
		}
		if g.jobs.byKey[c.Key] == nil {
			if due%clock.Millisecond == step.BroadcastMark {
				broadcasts = append(broadcasts, c.Key)
			}
			if due == 0 || !g.shared.wasRead(due, now.Store) || g.session.id == "" {
				continue
			}
			if g.fleet.assigner.ForBucket(c.Queue, assign.BucketOf(max(due, now.Store))).RankOf(keyspace.StripeOf(c.Key, g.stripes), g.session.id) != 0 {
				continue
			}
		}
		keys = append(keys, c.Key)
	}
	slices.Sort(keys)
	for page := range slices.Chunk(slices.Compact(keys), storetype.MaxBatch) {
		g.fetch(page)
	}
	for page := range slices.Chunk(broadcasts, storetype.MaxBatch) {
		g.fetchWhere(page, func(r *storetype.Record) bool { return hasAssignedRunIn(r, g.fleet.sessions.Session().ID) })
	}
}

// fetch reads records in the background and posts them to the event loop.
func (g *Pod) fetch(keys []string) { g.fetchWhere(keys, func(*storetype.Record) bool { return true }) }

// fetchWhere is like fetch but posts only the records for which wanted returns true.
func (g *Pod) fetchWhere(keys []string, wanted func(*storetype.Record) bool) {
	g.tasks.Go(func() {
		reader := dueReader{g: g}
		ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL)
		defer cancel()
		recs, err := g.store.Get(ctx, storetype.GetQuery{Keys: keys, Spec: strings.Contains(keys[0], keyspace.TaskMark)}) // a new task's definition is never cached
		if err != nil {
			reader.reportError(err)
			return
		}
		g.inbox.read(reader.decode(ctx, slices.DeleteFunc(recs, func(r storetype.Record) bool { return !wanted(&r) })))
	})
}
