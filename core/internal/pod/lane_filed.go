package pod

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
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

func (f *filedQueues) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.byName = nil
}

// awaitFiled reports whether all serial tasks of a queue that are due are in their lanes. Any
// goroutine but the event loop may call it.
func (pod *Pod) awaitFiled(ctx context.Context, queue string) bool {
	filed, checking := pod.isFiled(queue)
	if filed {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, filedWait)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-checking:
		filed, _ = pod.isFiled(queue)
	}
	return filed
}

// isFiled returns the result of the latest check, and starts another one before that result expires.
func (pod *Pod) isFiled(name string) (filed bool, checking <-chan struct{}) {
	all, now := &pod.shared.filed, pod.clock.StoreTime()
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName[name] == nil {
		all.byName = lazymap.Set(all.byName, name, &filedQueue{})
	}

	queue := all.byName[name]
	if queue.checking == nil && queue.until < now+filedValidity/2 {
		queue.checking = make(chan struct{})
		pod.tasks.Go(func() {
			complete := pod.newReader().checkFiled(pod.base, name, now)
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
// has the event loop file the first ones that it finds.
func (r *dueReader) checkFiled(ctx context.Context, queue string, now clock.Micros) bool {
	query := storetype.DueQuery{Queue: queue, Stripes: r.pod.allStripes, From: time.Unix(0, 0).UTC(), To: (now - backlogAge).Time(), Limit: pageSize}
	for {
		recs, err := r.due(ctx, query)
		if err != nil || len(recs) == 0 {
			return err == nil
		}
		query.From = recs[len(recs)-1].Due
		query.AfterKey = recs[len(recs)-1].Key

		var keys []string
		for i := range recs {
			if isUnfiledTask(&recs[i], now+filedValidity) {
				keys = append(keys, recs[i].Key)
			}
		}
		for chunk := range slices.Chunk(keys, firstDecodeChunk) {
			recs, err := r.get(ctx, storetype.GetQuery{Keys: chunk, Spec: true})
			serial := slices.DeleteFunc(r.decode(ctx, withSpec(recs)), func(job *heldJob) bool {
				return job.rec.Queue != queue || !job.spec.WaitsInLane() || job.spec.GroupWidth() != 1
			})
			if err != nil || len(serial) > 0 {
				r.pod.inbox.read(serial)
				return false
			}
		}
	}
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
