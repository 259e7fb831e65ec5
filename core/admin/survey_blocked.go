package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/taskindex"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

const (
	surveyBlocked    = clock.Minute // how long a task must have blocked others before a survey reports it
	maxBlockedGroups = 20
)

// An orderedLane summarizes the ordered tasks that a survey has read from one lane.
type orderedLane struct {
	first   step.LaneEntry
	waiting int
	since   clock.Micros // when the oldest waiting task became due
}

// noteOrdered remembers an entry of a lane for readBlockedGroups.
func (v *surveyor) noteOrdered(entry *step.LaneEntry) {
	if !entry.Ordered {
		return
	}
	l, known := v.ordered[entry.Lane()]
	if !known || cmp.Or(cmp.Compare(entry.At, l.first.At), cmp.Compare(entry.Rev, l.first.Rev)) < 0 {
		l.first = *entry
	}
	if !entry.Running && entry.Ready <= v.now {
		l.waiting++
		l.since = min(cmp.Or(l.since, entry.Ready), entry.Ready)
	}
	v.ordered = lazymap.Set(v.ordered, entry.Lane(), l)
}

// readBlockedGroups sets BlockedGroups. It reads nothing unless ordered tasks have waited for a while.
func (v *surveyor) readBlockedGroups(ctx context.Context) error {
	lanes := map[string]orderedLane{} // by the key of the first task
	for id := range v.ordered {
		l := v.ordered[id]
		firstIsDue := l.first.Ready <= v.now
		if l.waiting > 0 && l.since < v.now-surveyBlocked && !firstIsDue {
			lanes[l.first.Key] = l
		}
	}
	keys, err := v.hungOrPaused(ctx, slices.Sorted(maps.Keys(lanes)))
	if err != nil {
		return err
	}
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(lanes[a].since, lanes[b].since) })

	recs, err := v.admin.client.FailFast().Get(ctx, core.GetQuery{Keys: keys[:min(len(keys), maxBlockedGroups)], Spec: true})
	for i := range recs {
		state, spec := step.DecodeRecord(&recs[i])
		if spec != nil && v.access.AllowsJob(admintype.RoleViewer, &spec.Job) {
			l := lanes[recs[i].Key]
			first := v.statusOf(recs[i].Version, spec, &state)
			v.BlockedGroups = append(v.BlockedGroups, OverdueTasks{Oldest: first, Count: l.waiting, Since: l.since.Time()})
		}
	}
	return err
}

// hungOrPaused returns the keys of the tasks that are paused or have run for a while. It loads no payloads.
func (v *surveyor) hungOrPaused(ctx context.Context, keys []string) (found []string, err error) {
	recs, err := v.admin.client.FailFast().Get(ctx, core.GetQuery{Keys: keys})
	for i := range recs {
		state, _ := step.DecodeState(recs[i].State) // an unreadable task has a problem of its own
		current := taskindex.StateOf(&state, "", v.now)
		hung := current == taskindex.Running && state.Runs[0].At < v.now-surveyBlocked
		if hung || current == taskindex.Paused {
			found = append(found, recs[i].Key)
		}
	}
	return found, err
}
