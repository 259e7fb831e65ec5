package finder

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A delayed task is filed into its lane at least a minute before it is due (R28), but not during a
// hold or while no pod runs. The sweep then catches up in any order. A serial read therefore needs
// proof that its queue has no serial task that is due and unfiled (R51).

const (
	filedValidity = 50 * clock.Second      // of a check that has found no such task
	filedWait     = 500 * time.Millisecond // how long a read waits for a check
)

// filedQueues holds the results of the checks. It is safe for concurrent use.
type filedQueues struct {
	mu     sync.Mutex
	byName map[string]*filedQueue
}

type filedQueue struct {
	until    clock.Micros  // the serial tasks that are due before this time are in their lanes
	checking chan struct{} // closed at the end of the check in progress; nil if there is none
}

// ForgetFiled discards the results of the checks, because the store may have changed.
func (f *Finder) ForgetFiled() {
	f.filed.mu.Lock()
	defer f.filed.mu.Unlock()
	f.filed.byName = nil
}

// awaitFiled reports whether all serial tasks of a queue that are due are in their lanes. Any
// goroutine but the event loop may call it.
func (f *Finder) awaitFiled(ctx context.Context, queue string) bool {
	filed, checking := f.isFiled(queue)
	if filed {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, filedWait)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-checking:
		filed, _ = f.isFiled(queue)
	}
	return filed
}

// isFiled returns the result of the latest check, and starts another one before that result expires.
func (f *Finder) isFiled(name string) (filed bool, checking <-chan struct{}) {
	all, now := &f.filed, f.clock.StoreTime()
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName[name] == nil {
		all.byName = lazymap.Set(all.byName, name, &filedQueue{})
	}

	queue := all.byName[name]
	if queue.checking == nil && queue.until < now+filedValidity/2 {
		queue.checking = make(chan struct{})
		f.Loop.Go(func(ctx context.Context) {
			complete := f.newReader().checkFiled(ctx, name, now)
			all.mu.Lock()
			defer all.mu.Unlock()
			if complete {
				queue.until = now + filedValidity
			}
			close(queue.checking)
			queue.checking = nil
		})
	}
	return now < queue.until, queue.checking
}

// checkFiled reads all overdue entries of a job queue, and reports whether none is a serial task. It
// passes the first serial tasks that it finds to the event loop, which files them.
func (r *reader) checkFiled(ctx context.Context, queue string, now clock.Micros) bool {
	overdue := rangeOf(queue, r.Stripes, 0, now-backlogAge, smallPage)
	for recs := range r.pages(ctx, &overdue) {
		var keys []string
		for i := range recs {
			if isUnfiledTask(&recs[i], now+filedValidity) {
				keys = append(keys, recs[i].Key)
			}
		}
		for chunk := range slices.Chunk(keys, firstDecodeChunk) {
			recs, err := r.get(ctx, storetype.GetQuery{Keys: chunk, Spec: true})
			serial := slices.DeleteFunc(r.decode(ctx, withSpec(recs)), func(job *Job) bool {
				return job.Rec.Queue != queue || !job.Spec.WaitsInLane() || job.Spec.GroupWidth() != 1
			})
			if err != nil || len(serial) > 0 {
				r.OnJobs(serial)
				return false
			}
		}
	}
	return !overdue.inPass()
}

// isUnfiledTask reports whether an entry of a job queue is an unclaimed task that is due by t.
func isUnfiledTask(rec *storetype.Record, t clock.Micros) bool {
	if !strings.Contains(rec.Key, keyspace.TaskMark) {
		return false
	}
	state, err := step.DecodeState(rec.State)
	if err != nil || state.HasClaim() {
		return false
	}
	return state.Mode == step.ModePaused || state.ReadyAt() != 0 && state.ReadyAt() <= t
}
