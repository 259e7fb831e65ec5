package fleet

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

const (
	sessionTTL = 10 * time.Second
	workers    = 10
)

type cluster struct {
	traffic

	t      *testing.T
	store  *memory.Store
	client *core.Scheduler
	pods   []*pod
	random *rand.Rand

	running atomic.Int64 // handlers of tasks

	mu    sync.Mutex
	tasks []*task
	late  []time.Duration // of each run of a job
}

type pod struct {
	*conn

	name  string
	drain func()
	done  chan struct{}
}

// A task records what its handler has seen.
type task struct {
	group    string
	enqueued time.Time // before the call
	stored   time.Time // after the call
	duration time.Duration
	waits    []time.Duration // until each call
}

func (t *task) started() time.Time { return t.enqueued.Add(t.waits[0]) }

// withCluster runs test on a fleet that has settled.
func withCluster(t *testing.T, pods int, test func(*testing.T, *cluster)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := &cluster{t: t, store: memory.New(), random: rand.New(rand.NewPCG(1, 2))}
		defer c.stop()
		c.client = c.scheduler(c.connect(), "client")
		for range pods {
			c.startPod()
			bubble.Sleep(time.Duration(c.random.Int64N(int64(2*time.Second))) / time.Duration(pods))
		}
		bubble.Sleep(8 * time.Second)
		test(t, c)
	})
}

func (c *cluster) connect() *conn { return newConn(c.store, &c.traffic) }

func (c *cluster) scheduler(store core.Store, name string) *core.Scheduler {
	s, err := core.New(store, &core.Options{Name: name, Concurrency: workers, SessionTTL: sessionTTL, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

func (c *cluster) startPod() {
	ctx, cancel := context.WithCancel(c.t.Context())
	p := &pod{conn: c.connect(), name: fmt.Sprint("pod-", len(c.pods)), drain: cancel, done: make(chan struct{})}
	c.pods = append(c.pods, p)
	s := c.scheduler(p.conn, p.name)
	s.Handle("task", c.runTask)
	s.Handle("job", c.runJob)
	go func() {
		defer close(p.done)
		_ = s.Run(ctx) // fails when the store is closed
	}()
}

func (c *cluster) stop() {
	_ = c.store.Close()
	for _, p := range c.pods {
		p.cut.Store(false)
	}
	for _, p := range c.pods {
		<-p.done
	}
	bubble.Sleep(time.Hour) // for the handlers
}

func (c *cluster) runTask(_ context.Context, run core.Run) error {
	n, err := strconv.Atoi(string(run.Payload.Bytes()))
	c.mu.Lock()
	task := c.tasks[n]
	task.waits = append(task.waits, time.Since(task.enqueued))
	c.mu.Unlock()
	c.running.Add(1)
	defer c.running.Add(-1)
	bubble.Sleep(task.duration)
	return err
}

func (c *cluster) runJob(_ context.Context, run core.Run) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.late = append(c.late, time.Since(run.Fire))
	return nil
}

// A workload is a steady stream of tasks.
type workload struct {
	rate       int           // tasks per second
	duration   time.Duration // on average
	groups     int           // the number of groups, or 0
	firstGroup int
	limit      int // of each group; 0 makes it ordered
}

// enqueue submits the workload for a period.
func (c *cluster) enqueue(w workload, period time.Duration) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for range w.rate * int(period/time.Second) {
		c.mu.Lock()
		n := len(c.tasks)
		record := &task{enqueued: time.Now(), duration: time.Duration(float64(w.duration) * (0.5 + c.random.Float64()))}
		c.tasks = append(c.tasks, record)
		c.mu.Unlock()
		t := core.Task{Handler: "task", Payload: core.Bytes([]byte(strconv.Itoa(n)))}
		if w.groups > 0 {
			t.Group, t.GroupLimit, t.Ordered = fmt.Sprint("group-", w.firstGroup+n%w.groups), w.limit, w.limit == 0
		}
		calls.Go(func() {
			if _, err := c.client.Enqueue(c.t.Context(), t); err != nil {
				c.t.Error(err)
			}
			record.group = t.Group
			record.stored = time.Now()
		})
		bubble.Sleep(time.Second / time.Duration(w.rate))
	}
}

// checkTasks checks that each task starts once and within limit, and returns the sorted waits.
func (c *cluster) checkTasks(limit time.Duration) (waits []time.Duration) {
	c.t.Helper()
	bubble.Sleep(limit)
	c.mu.Lock()
	defer c.mu.Unlock()
	for n, task := range c.tasks {
		if len(task.waits) != 1 || task.waits[0] > limit {
			c.t.Fatalf("task %d of %d started after %v, want once within %v", n, len(c.tasks), task.waits, limit)
		}
		waits = append(waits, task.waits[0])
	}
	c.tasks = nil
	slices.Sort(waits)
	return waits
}

// rosterAuthor returns the pod that wrote the latest roster.
func (c *cluster) rosterAuthor() *pod {
	i := slices.IndexFunc(c.pods, func(p *pod) bool { return p.conn == c.author.Load() })
	if i < 0 {
		c.t.Fatal("no pod has written a roster")
	}
	return c.pods[i]
}
