//go:build belfrysim

package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/belfry-io/belfry/core"
)

// maxBacklog bounds the cost of a seed. Clients enqueue only single tasks into a larger backlog.
const maxBacklog = 150

// A dispatchClient is an application server that makes one call at a time.
type dispatchClient struct {
	*dispatchSim

	name      string
	scheduler *core.Scheduler
	random    *rand.Rand
	enqueued  []*modelTask
}

func (d *dispatchSim) newClient(name string, skew time.Duration) *dispatchClient {
	if !d.on["skew"] {
		skew = 0
	}
	now := func() time.Time { return time.Now().Add(skew) }
	s, err := core.New(d.connect(name), &core.Options{Name: name, Now: now, OnEvent: func(core.Event) {}})
	if err != nil {
		d.t.Fatal(err)
	}
	return &dispatchClient{dispatchSim: d, name: fmt.Sprintf("client %s (%v)", name, skew), scheduler: s, random: d.w.fork()}
}

func (c *dispatchClient) operations() []randomOperation {
	r := c.random
	return []randomOperation{
		{"", 4, func() { c.enqueueSome(c.plainLane(), 4) }},
		{"ordered", 16, func() { c.enqueueSome(c.orderedGroup(), 4) }},
		{"ordered", 1, func() {
			for range c.batchSize(c.groups) {
				c.enqueueSome(c.orderedGroup(), 3)
			}
		}},
		{"limits", 4, func() { c.enqueueSome(c.limitedGroup(), 10) }},
		{"rates", 2, func() {
			rate := core.Rate{Starts: 2 + r.IntN(4), Per: time.Second}
			c.enqueueSome(c.group("rated", 2, core.Task{GroupLimit: oneOf(r, 2, 200), GroupRate: rate}), 10)
		}},
		{"customers", 2, func() {
			for range 1 + r.IntN(12) {
				c.enqueueSome(c.group("customer", 60, core.Task{GroupLimit: 1}), 1)
			}
		}},
		{"campaigns", 1, func() { c.enqueueUniform(100, 100*time.Millisecond) }},
		{"long", 1, func() { c.enqueueUniform(1+r.IntN(4), between(r, 4*time.Second, 15*time.Second)) }},
		{"debounce", 2, c.debounce},
		{"edits", 5, c.edit},
		{"retry-now", 4, c.retryNow},
		{"retry-now", 1, c.retryFailed},
		{"reschedule", 4, c.reschedule},
		{"cancel", 4, c.cancel},
	}
}

// sometimes returns true once in n calls if the feature is enabled.
func (c *dispatchClient) sometimes(feature string, n int) bool {
	return c.random.IntN(n) == 0 && c.on[feature]
}

func (c *dispatchClient) plainLane() *modelLane { return c.lane(core.Task{}) }

func (c *dispatchClient) orderedGroup() *modelLane {
	return c.group("ordered", c.groups, core.Task{Ordered: true, GroupLimit: 1})
}

func (c *dispatchClient) limitedGroup() *modelLane {
	return c.group("limited", 4, core.Task{GroupLimit: oneOf(c.random, 1, 2, 3, 10)})
}

// group returns one of count groups of a kind. The template applies if the group is new.
func (c *dispatchClient) group(kind string, count int, template core.Task) *modelLane {
	template.Group = fmt.Sprint(kind, "-", c.random.IntN(count))
	return c.lane(template)
}

func (c *dispatchClient) lane(template core.Task) *modelLane {
	template.Handler = oneOf(c.random, "a", "b")
	template.Queue = core.DefaultQueue
	if c.sometimes("queues", 3) {
		template.Queue = secondQueue
	}
	if priority := oneOf(c.random, -1, 0, 0, 1); c.on["priorities"] {
		template.Priority = priority
	}
	name := cmp.Or(template.Group, fmt.Sprintf("%s/%s/%d", template.Queue, template.Handler, template.Priority))
	if c.lanes[name] == nil {
		c.lanes[name] = &modelLane{name: name, template: template}
	}
	return c.lanes[name]
}

func (c *dispatchClient) newTask(lane *modelLane, duration time.Duration) *modelTask {
	t := &modelTask{Task: lane.template, lane: lane, duration: duration, waits: make([]taskWait, len(c.pods))}
	t.ID = fmt.Sprint("task-", len(c.tasks))
	if handler := oneOf(c.random, "a", "b"); c.sometimes("handlers", 3) && t.Group != "" {
		t.Handler = handler
	}
	delay := oneOf(c.random, 100*time.Millisecond, 300*time.Millisecond, time.Second)
	if c.sometimes("retry-now", 5) {
		delay = 6 * time.Second
	}
	t.Retry = core.Retry{Delay: delay, Cap: delay}
	c.tasks[t.jobID()] = t
	return t
}

func (c *dispatchClient) batchSize(wanted int) int {
	backlog := 0
	for _, t := range c.open {
		if time.Until(t.At) < time.Minute {
			backlog++
		}
	}
	if backlog > maxBacklog {
		return 1
	}
	return wanted
}

// enqueueSome enqueues up to most tasks with random options.
func (c *dispatchClient) enqueueSome(lane *modelLane, most int) {
	r := c.random
	batch := make([]*modelTask, c.batchSize(1+r.IntN(most)))
	for i := range batch {
		t := c.newTask(lane, between(r, 0, oneOf(r, 20*time.Millisecond, 200*time.Millisecond, 800*time.Millisecond)))
		if c.on["long"] && t.GroupLimit > 1 && len(c.tasks)%4 == 0 {
			t.duration *= 20
		}
		switch {
		case i > 0 && !batch[i-1].At.IsZero() && r.IntN(2) == 0:
			t.At = batch[i-1].At
		case c.sometimes("downtime", 2) && !c.farTime.IsZero():
			t.At = c.farTime.Add(between(r, -farSpread/4, farSpread))
		case c.sometimes("timed", 4):
			t.At = time.Now().Add(between(r, -time.Second, 5*time.Second))
		case c.sometimes("deadlines", 6):
			t.Deadline = time.Now().Add(between(r, time.Second/2, 5*time.Second))
		}
		switch {
		case c.sometimes("failures", c.failEvery):
			t.failures = oneOf(r, 1, 1, 2)
		case c.sometimes("failures", 30):
			t.doomed = true
		}
		batch[i] = t
	}
	c.enqueue(batch)
}

// enqueueUniform enqueues equal tasks without a group.
func (c *dispatchClient) enqueueUniform(count int, duration time.Duration) {
	lane := c.plainLane()
	batch := make([]*modelTask, c.batchSize(count))
	for i := range batch {
		batch[i] = c.newTask(lane, duration)
	}
	c.enqueue(batch)
}

// enqueue stores tasks of one lane with one call.
func (c *dispatchClient) enqueue(batch []*modelTask) {
	var tasks []core.Task
	for _, t := range batch {
		t.unsure = true
		c.expect(t)
		tasks = append(tasks, t.Task)
		c.note(t.lane, "%s enqueues %s with %s", c.name, t.ID, c.describeOptions(t))
	}
	called := time.Now()
	c.call(batch[0].lane, fmt.Sprintf("%s and %d more are stored", batch[0].ID, len(batch)-1), func(ctx context.Context) (err error) {
		if len(tasks) == 1 {
			_, err = c.scheduler.Enqueue(ctx, tasks[0])
		} else {
			_, err = c.scheduler.EnqueueAll(ctx, tasks)
		}
		return err
	})
	for i, t := range batch {
		t.unsure = false
		t.place = c.placeAt(called, t.At)
		t.place.untimed = t.At.IsZero()
		t.place.batch = batch[0]
		t.place.index = i
	}
	c.enqueued = append(c.enqueued, batch...)
}

func (c *dispatchClient) describeOptions(t *modelTask) string {
	text := fmt.Sprintf("handler %s, queue %s, priority %d, limit %d", t.Handler, t.Queue, t.Priority, t.GroupLimit)
	if !t.At.IsZero() {
		text += ", at " + c.stamp(t.At)
	}
	if !t.Deadline.IsZero() {
		text += ", deadline " + c.stamp(t.Deadline)
	}
	if t.failures > 0 {
		text += ", retry delay " + t.Retry.Delay.String()
	}
	return text
}

// debounce enqueues one task repeatedly. An attempt must receive the last payload.
func (c *dispatchClient) debounce() {
	r := c.random
	t := c.newTask(oneOf(r, c.plainLane, c.limitedGroup)(), between(r, 0, 200*time.Millisecond))
	t.inUse = true
	t.Debounce = oneOf(r, 20*time.Millisecond, 200*time.Millisecond)
	t.MaxDelay = 2 * t.Debounce
	pause := oneOf(r, 10*time.Millisecond, 200*time.Millisecond)
	for range 1 + r.IntN(40) {
		if t.revision == 0 || t.finished {
			c.placeDebounced(t)
			c.expect(t)
		}
		t.revision++
		task := t.Task
		task.Payload = core.JSON(t.revision)
		c.call(t.lane, fmt.Sprintf("%s debounces %s by %v", c.name, t.ID, t.Debounce), func(ctx context.Context) error {
			_, err := c.scheduler.Enqueue(ctx, task)
			return err
		})
		c.sleep(between(r, 0, pause))
	}
}
