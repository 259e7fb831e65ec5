package pod

import (
	"context"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// groupExpiryInterval is how long a group's record must stay unchanged before it is removed. An
// immediate removal would cost a write for each task, and would let a delayed write that creates
// the record succeed twice.
const groupExpiryInterval = time.Minute

// A groupExpirer removes the records of idle groups.
type groupExpirer struct {
	pod      *Pod
	versions map[string]uint64 // of the records that looked idle in the previous pass
}

func (e *groupExpirer) run(ctx context.Context) time.Duration {
	pod, previous := e.pod, e.versions
	e.versions = map[string]uint64{}
	for page, err := range storeio.ListPages(ctx, pod.store.List, storetype.ListQuery{Prefix: keyspace.GroupPrefix, Limit: pageSize}) {
		if err != nil {
			break // other calls report an unreachable store
		}
		var expired, own []string
		for i := range page {
			rec := &page[i]
			group, err := semaphore.Decode(rec)
			switch {
			case err != nil: // left to a pod that can read it
			case group.Member(pod.groups.pod).Pod != "":
				own = append(own, strings.TrimPrefix(rec.Key, keyspace.GroupPrefix))
			case !group.Idle(pod.clock.StoreTime(), pod.liveness): // in use
			case previous[rec.Key] == rec.Version:
				expired = append(expired, rec.Key)
			default:
				e.versions[rec.Key] = rec.Version
			}
		}
		pod.inbox.call(func(clock.Reading) { pod.groups.clearForgotten(own) })
		e.remove(ctx, expired, previous)
	}
	return duty.AfterInterval
}

// remove deletes the records that still have the given versions. A migration needs all of them.
func (e *groupExpirer) remove(ctx context.Context, keys []string, versions map[string]uint64) {
	if len(keys) == 0 {
		return
	}
	_ = e.pod.client.Update(ctx, storeio.Update{ // a later pass tries again
		Keys:   keys,
		Guard:  storeio.SharedByFleets,
		Server: e.pod.shared.serverName,
		Change: func(_ int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error) {
			if rec.Version != versions[rec.Key] || !move.HasAllJobs() {
				return storeio.NoWrite()
			}
			return &storetype.Op{Delete: true}, nil
		},
	})
}

// clearForgotten removes the pod's entry from those of the groups that it does not track.
func (h *heldGroups) clearForgotten(names []string) {
	for _, name := range names {
		if h.byName[name] == nil {
			h.rewrite(name)
		}
	}
}
