package pod

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// noteChange passes a notification to the part of the pod that it concerns. Any goroutine may call it.
func (pod *Pod) noteChange(c storetype.Change) {
	pod.host.Changed(c.Key)
	switch {
	case c.Key == keyspace.MetaKey, c.Key == keyspace.MaintenanceKey, c.Key == keyspace.OverridesKey:
		pod.filter.Invalidate()
	case strings.HasPrefix(c.Key, keyspace.AuditPrefix): // an audit entry makes no job due
	default:
		pod.finder.EndIdle(pod.clock.Now())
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
	if len(hints) >= maxHints {
		pod.finder.NoteGap()
	}
	var keys, broadcasts []string
	for i := range hints {
		c := &hints[i]
		pod.slots.Changed(c.Key)
		pod.feed.Changed(c)
		switch job, due := pod.jobs[c.Key], clock.FromTime(c.Due); {
		case job != nil && c.Version == job.Rec.Version && job.Spec.WaitsInLane(): // the pod's own write
		case job != nil:
			keys = append(keys, c.Key)
		case c.Queue != keyspace.WaitingQueue:
			if due%clock.Millisecond == step.BroadcastMark {
				broadcasts = append(broadcasts, c.Key)
			}
			if due != 0 && pod.finder.WasRead(due, now.Store) && pod.holder.isAssigned(c.Queue, keyspace.StripeOf(c.Key, len(pod.finder.Stripes)), max(due, now.Store)) {
				keys = append(keys, c.Key)
			}
		}
	}

	slices.Sort(keys)
	pod.finder.Fetch(slices.Compact(keys), nil)
	if len(broadcasts) > 0 {
		session := pod.session.id
		pod.finder.Fetch(broadcasts, func(r *storetype.Record) bool { return finder.HasAssignedRun(r, session) || namesHolder(r, session) })
	}
}
