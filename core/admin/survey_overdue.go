package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
)

// readOverdue sets OverdueTasks and returns the keys of the overdue jobs. It also reports whether
// there may be more.
func (v *surveyor) readOverdue(ctx context.Context) (jobs []string, more bool, err error) {
	entries, complete, err := v.readIndex(ctx, 0, v.now-surveyOverdue)
	if err != nil {
		return nil, false, err
	}
	tasks, err := v.readOverdueLanes(ctx)
	if err == nil {
		err = v.readBlockedGroups(ctx)
	}
	if err == nil {
		err = v.readOldTasks(ctx)
	}
	if err != nil {
		return nil, false, err
	}

	for i := range entries {
		e := &entries[i]
		if v.stopped.OnHold(e.Queue, v.now) {
			continue // the entry is meant to wait
		}
		if !strings.Contains(e.Key, keyspace.TaskMark) {
			jobs = append(jobs, e.Key)
			continue
		}
		// The task may only wait to be removed, or to be moved to its lane.
		if state, err := step.DecodeState(e.State); err == nil && !state.Idle() && state.ReadyAt() < v.now-surveyOverdue {
			tasks = append(tasks, step.LaneEntry{Queue: e.Queue, Key: e.Key, Ready: state.ReadyAt()})
		}
	}
	v.OverdueTasks, err = v.summarizeTasks(ctx, tasks)
	return jobs, complete < v.now-surveyOverdue, err
}

// summarizeTasks counts the given tasks by queue and handler, and reads the oldest task of each count.
func (v *surveyor) summarizeTasks(ctx context.Context, tasks []step.LaneEntry) (visible []OverdueTasks, err error) {
	slices.SortStableFunc(tasks, func(a, b step.LaneEntry) int { return cmp.Compare(a.Ready, b.Ready) })
	type taskClass struct{ queue, family string }
	var oldest []string
	var found []OverdueTasks
	position := map[taskClass]int{} // index into oldest and found
	for i := range tasks {
		class := taskClass{queue: tasks[i].Queue, family: lane.HandlerOf(tasks[i].Key)}
		k, known := position[class]
		if !known {
			k = len(oldest)
			oldest = append(oldest, tasks[i].Key)
			found = append(found, OverdueTasks{Since: tasks[i].Ready.Time()})
			position[class] = k
		}
		found[k].Count++
	}
	if len(oldest) == 0 {
		return nil, nil
	}
	recs, err := v.admin.store.Get(ctx, core.GetQuery{Keys: oldest[:min(len(oldest), core.MaxBatch)], Spec: true})
	for i := range recs {
		state, spec := step.DecodeRecord(&recs[i])
		if spec != nil && (!state.Idle() || found[i].Count > 1) && v.access.AllowsJob(admintype.RoleViewer, &spec.Job) {
			found[i].Oldest = v.statusOf(recs[i].Version, spec, &state)
			visible = append(visible, found[i])
		}
	}
	return visible, err
}

// surveyLanePages is how many pages of the lanes a survey reads without a group, and with one.
const surveyLanePages = 8

// readOverdueLanes returns a sample of the tasks in lanes that are overdue.
func (v *surveyor) readOverdueLanes(ctx context.Context) ([]step.LaneEntry, error) {
	plain, err := v.sampleLanes(ctx, lane.FirstPlainLine, lane.FirstGroupLine)
	if err != nil {
		return nil, err
	}
	grouped, err := v.sampleLanes(ctx, lane.FirstGroupLine, lane.EndOfLines)
	if err == nil && len(grouped) > 0 {
		grouped, err = v.withoutLimited(ctx, grouped)
	}
	return append(plain, grouped...), err
}

// sampleLanes returns the tasks at the heads of the first lines in a range that have been due for
// a while. It omits tasks on hold, and tasks that wait behind an ordered task.
func (v *surveyor) sampleLanes(ctx context.Context, first, end lane.Line) (entries []step.LaneEntry, err error) {
	from, limit := first.Start(), surveyEntries
	blocked := map[lane.ID]bool{}
	for range surveyLanePages {
		read, last := 0, from
		for entry, err := range v.admin.requests.LaneEntries(ctx, limit, lane.Query(from, end.Start())) {
			if err != nil {
				return nil, err
			}
			read++
			v.noteOrdered(&entry)
			v.noteOld(&entry)
			last = entry.Position
			id := entry.Lane()
			meantToWait := blocked[id] || v.stopped.OnHold(entry.Queue, v.now) || v.stopped.Overrides.OfGroup(entry.Group, v.now).Hold
			if entry.Ready < v.now-surveyOverdue && !entry.Job && !entry.Stray && !meantToWait {
				entries = append(entries, entry)
			}
			blocked[id] = blocked[id] || entry.Ordered
		}
		if read < limit {
			break
		}
		from = lane.NextHead(last, v.now)
		limit = surveyEntries / 20
	}
	return entries, nil
}

// withoutLimited removes the tasks that wait for their group rather than for a pod.
func (v *surveyor) withoutLimited(ctx context.Context, entries []step.LaneEntry) ([]step.LaneEntry, error) {
	pods, err := fleet.ListPeers(ctx, v.admin.store)
	if err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(entry step.LaneEntry) bool {
		task := jobdef.Job{Queue: entry.Queue, Handler: entry.Handler}
		hasRoom := func(p *fleet.Peer) bool {
			return p.Status.CanRun(&task) && !p.Status.Backlog && !p.Status.Full
		}
		return slices.ContainsFunc(pods, hasRoom)
	})

	keys := make([]string, len(entries))
	for i := range entries {
		keys[i] = keyspace.GroupPrefix + entries[i].Group
		entries[i].Ready = max(entries[i].Ready, busySince(pods, &entries[i])) // until then, the task waited for its group
	}
	slices.Sort(keys)
	recs, err := v.admin.client.FailFast().Get(ctx, core.GetQuery{Keys: slices.Compact(keys)})
	live := func(m semaphore.Member) bool {
		return slices.ContainsFunc(pods, func(p *fleet.Peer) bool { return p.ID == m.Session })
	}
	limited := map[string]bool{}
	for i := range recs {
		group, _ := semaphore.Decode(&recs[i]) // the tasks of an unreadable group are overdue
		limited[recs[i].Key] = slices.ContainsFunc(group.Pods, func(m semaphore.Member) bool { return len(m.Waits) > 0 && live(m) })
	}
	return slices.DeleteFunc(entries, func(entry step.LaneEntry) bool { return limited[keyspace.GroupPrefix+entry.Group] }), err
}

// busySince returns the earliest time since which a pod that can run a task has lacked workers, or 0 if
// that is unknown.
func busySince(pods []*fleet.Peer, task *step.LaneEntry) (since clock.Micros) {
	for _, p := range pods {
		if info := &p.Status; info.BusySince != 0 && slices.Contains(info.Queues, task.Queue) && info.HasHandler(task.Handler) {
			since = min(cmp.Or(since, info.BusySince), info.BusySince)
		}
	}
	return since
}
