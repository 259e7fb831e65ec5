package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// A GroupBacklog describes the tasks that wait in a concurrency group.
type GroupBacklog struct {
	Name    string    `json:"name"`
	Queues  []string  `json:"queues"`          // of the waiting and blocking tasks, sorted
	Waiting int       `json:"waiting"`         // tasks in the state [core.TaskWaiting]
	Running int       `json:"running"`         // tasks and jobs that hold a slot, in any queue
	Oldest  time.Time `json:"oldest,omitzero"` // when the oldest waiting task became due

	// Estimated is true if Waiting comes from a sample, as for a large group in a store that is not a
	// [core.DueCounter]. AtLeast is true if Waiting may omit some tasks.
	Estimated bool `json:"estimated,omitempty"`
	AtLeast   bool `json:"at_least,omitempty"`

	// These are the tasks' own settings, as the first task has them. They are zero without a task, and
	// Limit is 0 if the task has only a rate.
	Limit   int       `json:"limit,omitempty"`
	Rate    core.Rate `json:"rate,omitzero"`
	Ordered bool      `json:"ordered,omitempty"`

	Overrides []core.Override `json:"overrides,omitempty"` // one for each setting
	Blocking  *BlockingTask   `json:"blocking,omitempty"`
}

// A BlockingTask is the first task of an ordered group while it runs, waits for a retry or is paused.
// ID and Error are empty if the task is outside the reader's [Access].
type BlockingTask struct {
	ID    string         `json:"id,omitempty"` // job ID
	State core.TaskState `json:"state"`

	// Since is the start of the running attempt or of the pause. For a retry, it is the end of the
	// oldest attempt in [core.RunStatus.Attempts].
	Since time.Time `json:"since,omitzero"`
	Next  time.Time `json:"next,omitzero"`   // the next attempt, or the end of the pause
	Error string    `json:"error,omitempty"` // of the latest attempt that has ended
}

// describeGroups adds the facts that the index lacks, from the records of each group and its first task.
func (c *Client) describeGroups(ctx context.Context, groups []taskindex.Group, overrides []core.Override) ([]GroupBacklog, error) {
	liveness, err := c.requests.Liveness(ctx)
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, group := range groups {
		keys = append(keys, keyspace.GroupPrefix+group.Name)
		if len(group.Lanes) > 0 {
			keys = append(keys, firstTaskOf(group))
		}
	}
	recs, err := c.client.FailFast().Get(ctx, core.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, err
	}
	recordOf := func(key string) *core.Record { return &recs[slices.Index(keys, key)] }

	list := make([]GroupBacklog, len(groups))
	for i, group := range groups {
		list[i] = groupBacklogOf(group, overrides)
		list[i].Running = occupiedSlots(recordOf(keyspace.GroupPrefix+group.Name), liveness)
		if len(group.Lanes) > 0 {
			c.addFirstTask(&list[i], recordOf(firstTaskOf(group)), authz.Of(ctx))
		}
	}
	return list, nil
}

// firstTaskOf returns the key at the head of the largest blocked lane, or else of the largest lane.
func firstTaskOf(group taskindex.Group) string {
	blocked := slices.IndexFunc(group.Lanes, func(b taskindex.Backlog) bool { return b.Blocked() })
	return group.Lanes[max(blocked, 0)].Head.Key
}

func groupBacklogOf(group taskindex.Group, overrides []core.Override) GroupBacklog {
	g := GroupBacklog{Name: group.Name, Queues: []string{}, Waiting: group.Waiting, AtLeast: group.Partial}
	var oldest clock.Micros
	for i := range group.Lanes {
		b := &group.Lanes[i]
		g.Queues = append(g.Queues, b.Head.Queue)
		g.Estimated = g.Estimated || b.Estimated
		g.AtLeast = g.AtLeast || b.AtLeast
		if b.Oldest != 0 {
			oldest = min(cmp.Or(oldest, b.Oldest), b.Oldest)
		}
	}
	g.Oldest = oldest.Time()
	slices.Sort(g.Queues)
	g.Queues = slices.Compact(g.Queues)
	for i := range overrides {
		if overrides[i].Group == g.Name {
			g.Overrides = append(g.Overrides, overrides[i])
		}
	}
	return g
}

func occupiedSlots(rec *core.Record, liveness func(session string) step.Liveness) (n int) {
	group, _ := semaphore.Decode(rec) // an unreadable group has no members
	for _, member := range group.Pods {
		for _, job := range member.Jobs {
			if job != "" && liveness(member.Session) != step.Dead {
				n++
			}
		}
	}
	return n
}

func (c *Client) addFirstTask(g *GroupBacklog, rec *core.Record, access authz.Access) {
	state, spec := step.DecodeRecord(rec)
	if spec == nil || spec.Group != g.Name {
		return // the task has gone since the index was read
	}
	g.Rate = spec.GroupRate
	g.Ordered = spec.Ordered
	onlyRate := spec.GroupLimit == 0 && spec.ConcurrencyLimit() > 1
	if !onlyRate {
		g.Limit = spec.ConcurrencyLimit()
	}
	if !spec.Ordered {
		return
	}
	status := c.Internals().Status(rec.Version, spec, &state, nil)
	g.Blocking = blockingTaskOf(&status, c.clock.StoreTime().Time())
	if g.Blocking != nil && !access.AllowsJob(admintype.RoleViewer, &spec.Job) {
		g.Blocking.ID = ""
		g.Blocking.Error = ""
	}
}

// blockingTaskOf describes the first task of an ordered group. It returns nil unless that task blocks.
func blockingTaskOf(task *core.JobStatus, now time.Time) *BlockingTask {
	b := &BlockingTask{ID: task.ID, State: task.TaskState(now)}
	if b.State == core.TaskPaused {
		b.Since = task.Paused.Since
		b.Next = task.Paused.Until
		return b
	}
	if b.State != core.TaskRunning && b.State != core.TaskRetrying {
		return nil
	}

	run := &task.Pending[0]
	if n := len(run.Attempts); n > 0 {
		b.Since = run.Attempts[0].Ended
		b.Error = run.Attempts[n-1].Error
	}
	if b.State == core.TaskRunning {
		b.Since = run.Claimed
	} else {
		b.Next = run.At
	}
	return b
}
