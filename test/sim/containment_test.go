//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

const (
	brokenPod          = "0"
	containmentWorkers = 6
	containmentLimit   = 3 // of the group "shared"
)

// brokenParts selects the parts of a cluster that are alive but broken.
type brokenParts struct {
	pod    bool // brokenPod fails every attempt at once
	hung   int  // tasks whose handler never returns
	poison int  // tasks that kill their pod
}

// A containment simulates a backlog of healthy tasks beside broken parts. All tasks have the same
// handler and queue, and the checks use only what the handlers have recorded.
type containment struct {
	brokenParts

	t       *testing.T
	w       *world
	client  *core.Scheduler
	healthy int

	mu        sync.Mutex
	rand      *rand.Rand
	attempts  map[string][]string // the pods that have called the handler, by task
	succeeded map[string]bool
	active    map[string]int // running handlers, by group or hung task
	next      map[string]int // the number of each ordered group's first task without a success
}

// TestContainment checks that a broken pod, a hung handler and a task that kills its pod harm only
// themselves, separately and together.
func TestContainment(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	kinds := []brokenParts{{pod: true, hung: 1, poison: 1}, {pod: true}, {hung: 2}, {poison: 3}}
	for i := range (*seeds + 1) / 2 {
		seed := *from + uint64(i)
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { newContainment(t, seed, kinds[seed%4]).run() })
		})
	}
}

func newContainment(t *testing.T, seed uint64, parts brokenParts) *containment {
	t.Helper()
	w := &world{start: time.Now(), failed: make(chan struct{}), server: newServer(), rand: rand.New(rand.NewPCG(seed, 2))}
	w.Shape = Shape{Pods: 1 + w.rand.IntN(4), TTL: 3 * time.Second}
	if parts.pod {
		w.Pods = max(w.Pods, 3)
	}
	w.faults = faults{OneWay: time.Duration(1+w.rand.IntN(5)) * time.Millisecond, NoHint: 0.1}
	w.check = newChecker(w)
	w.server.onCommit = func(*change) {}
	client, err := core.New(w.connect("client", func() {}), nil)
	if err != nil {
		t.Fatal(err)
	}
	return &containment{
		brokenParts: parts, t: t, w: w, client: client, healthy: 80 * w.Pods, rand: w.fork(),
		attempts: map[string][]string{}, succeeded: map[string]bool{}, active: map[string]int{}, next: map[string]int{},
	}
}

func (c *containment) run() {
	ctx, stop := context.WithCancel(c.t.Context())
	defer c.w.tasks.Wait()
	defer c.w.life.Wait()
	defer stop()
	for pod := range c.w.Pods {
		c.w.life.Go(func() { c.supervise(ctx, strconv.Itoa(pod)) })
	}
	c.w.pause(2 * time.Second)
	c.enqueue()
	for !c.finished() && time.Since(c.w.start) < 10*time.Minute {
		c.w.pause(time.Second)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	calls, firstOnBroken := 0, 0
	for n := range c.healthy {
		id := fmt.Sprint("work~healthy-", n)
		pods := c.attempts[id]
		if !c.succeeded[id] {
			c.t.Errorf("%s has not succeeded; it ran on the pods %v", id, pods)
		}
		calls += len(pods)
		if slices.Index(pods, brokenPod) == 0 {
			firstOnBroken++
		}
	}
	// The broken pod can own more than its share of the few large groups, and it stands in for dead pods.
	if c.pod && c.poison == 0 && firstOnBroken > c.healthy*2/3 {
		c.t.Errorf("the broken pod got %d of %d first attempts", firstOnBroken, c.healthy)
	}
	c.t.Logf("%+v, %d pods: %d tasks took %d attempts and %v; pod %s got %d first attempts",
		c.brokenParts, c.w.Pods, c.healthy, calls, time.Since(c.w.start).Round(time.Second), brokenPod, firstOnBroken)
}

func (c *containment) finished() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.succeeded) == c.healthy
}

// enqueue stores healthy tasks of every kind, with the broken tasks at random places near the front.
func (c *containment) enqueue() {
	r := c.w.fork()
	var tasks []core.Task
	sizes := map[string]int{}
	for n := range c.healthy {
		task := core.Task{ID: fmt.Sprint("healthy-", n), Labels: map[string]string{}}
		switch r.IntN(8) {
		case 0:
			task.Group = "shared"
			task.GroupLimit = containmentLimit
		case 1:
			task.Group = fmt.Sprint("ordered-", r.IntN(5))
			task.Ordered = true
			task.Labels["number"] = strconv.Itoa(sizes[task.Group])
			sizes[task.Group]++
		case 2, 3:
			task.Group = task.ID
		}
		task.Labels["group"] = task.Group
		tasks = append(tasks, task)
	}
	for n := range c.hung {
		task := core.Task{ID: fmt.Sprint("hung-", n), Timeout: time.Second, Labels: map[string]string{"fault": "hung"}}
		tasks = slices.Insert(tasks, r.IntN(10), task)
	}
	for n := range c.poison {
		task := core.Task{ID: fmt.Sprint("poison-", n), Labels: map[string]string{"fault": "poison"}}
		if r.IntN(2) == 0 {
			task.Group = "ordered-0"
			task.Ordered = true
		}
		tasks = slices.Insert(tasks, r.IntN(40), task)
	}

	for _, task := range tasks {
		task.Handler = "work"
		task.Retry = core.Retry{Max: 5, Delay: 200 * time.Millisecond}
		if c.pod && c.poison > 0 { // the broken pod is sometimes the only live one
			task.Retry.Max = 10
		}
		if _, err := c.client.Enqueue(c.t.Context(), task); err != nil {
			c.t.Fatal(err)
		}
	}
}

// supervise runs a pod, and restarts it after each crash.
func (c *containment) supervise(ctx context.Context, name string) {
	for ctx.Err() == nil {
		store := c.w.connect(name, func() {})
		s, err := core.New(store, &core.Options{Name: name, Concurrency: containmentWorkers, SessionTTL: c.w.TTL, OnEvent: func(core.Event) {}})
		if err != nil {
			c.t.Error(err)
			return
		}
		process, exit := context.WithCancel(ctx)
		crash := sync.OnceFunc(func() {
			_ = store.Close()
			exit()
		})
		s.Handle("work", func(_ context.Context, run core.Run) error { return c.work(process, crash, &run) })
		c.w.life.Go(func() { _ = s.Run(ctx) })
		<-process.Done()
		c.w.pause(time.Second)
	}
}

// work is the handler. It ignores the run's context, but ends with its process.
func (c *containment) work(process context.Context, crash func(), run *core.Run) error {
	if process.Err() != nil {
		return errWork
	}
	duration, leave := c.enter(run)
	defer leave()
	if c.pod && run.Pod == brokenPod {
		return errWork
	}
	select {
	case <-process.Done():
		return errWork
	case <-time.After(duration):
	}
	if run.Labels["fault"] == "poison" {
		crash()
		return errWork
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.succeeded[run.Job] && c.poison == 0 {
		c.t.Errorf("%s succeeded twice without a crash", run.Job)
	}
	if !c.succeeded[run.Job] {
		c.next[run.Labels["group"]]++
	}
	c.succeeded[run.Job] = true
	return nil
}

// enter checks the limits and the order at the start of an attempt, and draws its duration.
func (c *containment) enter(run *core.Run) (duration time.Duration, leave func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempts[run.Job] = append(c.attempts[run.Job], run.Pod)
	duration = time.Duration(500+c.rand.IntN(2500)) * time.Millisecond
	group, limit := run.Labels["group"], 1
	switch {
	case run.Labels["fault"] == "poison":
		duration = 400 * time.Millisecond
	case run.Labels["fault"] == "hung":
		duration = time.Hour
		group = run.Job
		limit = 2
	case group == "shared":
		limit = containmentLimit
	}

	c.active[group]++
	if group != "" && c.active[group] > limit {
		c.t.Errorf("%s has %d handlers at once, want at most %d", group, c.active[group], limit)
	}
	if number, err := strconv.Atoi(run.Labels["number"]); err == nil && number > c.next[group] {
		c.t.Errorf("task %d of %s started before task %d had succeeded", number, group, c.next[group])
	}
	return duration, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.active[group]--
	}
}
