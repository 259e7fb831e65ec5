package taskindex

import (
	"context"
	"math"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// Counts holds the figures of one queue. They are fractions because an entry of a sample stands for
// several tasks.
type Counts struct {
	ByState   [Finished + 1]float64
	Due       map[string]float64    // tasks that are ready or waiting, by handler
	Recent    float64               // those of them that became due in fleet.FlowWindow
	Runnable  float64               // those of them that need only a worker
	Oldest    clock.Micros          // when the oldest runnable task became due; 0 if there is none
	Ready     map[string]ReadyTasks // by handler
	AtLeast   bool                  // some entries were neither read nor counted
	GroupHeld bool                  // some tasks wait in a group that is on hold
	Throttled bool                  // the queue's rate holds tasks back
	NextStart clock.Micros          // if Throttled: see semaphore.State.NextStart

	variance [Finished + 1]float64
	unseen   float64 // tasks that the samples may have missed altogether
}

// ReadyTasks counts the ready tasks of one handler.
type ReadyTasks struct {
	Tasks  float64
	Oldest Task
}

// confidence is the number of standard deviations within which 99% of the estimates lie.
const confidence = 2.58

// Margin returns how far any one count of ByState may be off. It is 0 if no sample was needed.
func (c *Counts) Margin() int {
	worst := slices.Max(c.variance[:])
	return int(math.Ceil(max(confidence*math.Sqrt(worst), c.unseen)))
}

func (c *Counts) noteRunnable(tasks float64, since clock.Micros) {
	c.Runnable += tasks
	if c.Oldest == 0 || since < c.Oldest {
		c.Oldest = since
	}
}

func (c *Counts) noteReady(task *Task, tasks float64) {
	ready := c.Ready[task.Handler]
	ready.Tasks += tasks
	if ready.Oldest.Key == "" || task.ReadyAt < ready.Oldest.ReadyAt {
		ready.Oldest = *task
	}
	c.Ready = lazymap.Set(c.Ready, task.Handler, ready)
}

// A counter is the state of one count.
type counter struct {
	*Index

	pods      []*fleet.Peer
	overrides records.Overrides
	queues    map[string]*Counts
	mixed     []mixedRange // the ranges that are too large to be read whole
	groups    map[lane.ID]*groupLane
	unwalked  []unwalkedGroups
}

// Count counts the tasks of the given queues, and of any other queue that it finds.
func (x *Index) Count(ctx context.Context, queues []string, pods []*fleet.Peer, overrides records.Overrides) (map[string]*Counts, error) {
	c := &counter{Index: x, pods: pods, overrides: overrides, queues: map[string]*Counts{}, groups: map[lane.ID]*groupLane{}}
	claimsEnd := x.now + clock.Second // running tasks are few, so their range is kept short
	for _, pod := range pods {
		claimsEnd = max(claimsEnd, x.now+2*clock.FromDuration(min(pod.TTL, step.MaxSessionTTL)))
	}

	ranges := []mixedRange{{query: between(keyspace.FailedQueue, 0, clock.MaxInstant)}}
	for _, name := range queues {
		c.of(name)
		ranges = append(ranges,
			mixedRange{query: between(name, 0, claimsEnd), queue: name},
			mixedRange{query: between(name, claimsEnd, clock.MaxInstant), queue: name})
	}
	for _, r := range ranges {
		if err := c.addRange(ctx, r); err != nil {
			return nil, err
		}
	}
	for _, region := range lane.Regions() {
		if err := c.walk(ctx, region); err != nil {
			return nil, err
		}
	}
	if err := c.addSamples(ctx); err != nil {
		return nil, err
	}
	if err := c.addRunnableInGroups(ctx); err != nil {
		return nil, err
	}
	return c.queues, c.applyQueueRates(ctx)
}

func (c *counter) of(queue string) *Counts {
	if c.queues[queue] == nil {
		c.queues[queue] = &Counts{}
	}
	return c.queues[queue]
}

// add counts a task that stands for the given number of tasks.
func (c *counter) add(task *Task, tasks float64) {
	if task.State == 0 || task.Queue == "" || tasks == 0 {
		return
	}
	counts := c.of(task.Queue)
	counts.ByState[task.State] += tasks
	if !task.State.Due() {
		return
	}
	if !task.RunsWithPayload() {
		counts.Due = lazymap.Set(counts.Due, task.Handler, counts.Due[task.Handler]+tasks)
	}
	if from, to := fleet.FlowWindow(c.now); task.ReadyAt >= from && task.ReadyAt < to {
		counts.Recent += tasks
	}
	if task.State == Ready {
		counts.noteRunnable(tasks, task.ReadyAt)
		counts.noteReady(task, tasks)
	}
}
