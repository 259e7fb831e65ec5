package belfrytest

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A Cluster is a group of pods that share an in-memory store for the duration of one test. Its
// methods fail the test on error, so call them only from the test's goroutine.
type Cluster struct {
	// Scheduler is a client of the cluster. Use it to call methods such as [core.Scheduler.RunNow],
	// [core.Scheduler.Pause] and [core.Scheduler.Backfill]. [core.Scheduler.WaitTask] advances the
	// clock until the task has ended, for at most a year.
	Scheduler *core.Scheduler

	t         *testing.T
	store     *watchedStore
	opts      core.Options
	register  func(*core.Scheduler)
	onceCalls int // number of calls to Once

	// control is a lock that guards the following three fields. Its holder may wait for simulated time to
	// pass, which a goroutine that is blocked on a mutex would prevent.
	control chan struct{}
	cancels []context.CancelFunc // one for each running pod
	running sync.WaitGroup
	served  int // number of job queues that the running pods serve

	mu        sync.Mutex
	outcomes  []core.Outcome
	cancelled map[core.Trigger]bool // runs that have a cancellation in outcomes
	unserved  error                 // error for a job whose handler is not registered on any pod
}

// Run creates a cluster and passes it to the test function.
//
// The "register" argument is a function that must add your handlers to a scheduler. The function
// may also put jobs and enqueue tasks, as your program does at startup. Before the test begins, Run
// calls the function once for each of the two pods.
//
// The cluster stops its pods during idle periods, and calls the function again whenever a pod
// starts. The cluster discards the writes of those later calls, because production pods would not
// have restarted.
func Run(t *testing.T, register func(*core.Scheduler), test func(t *testing.T, c *Cluster)) {
	t.Helper()
	RunWithOptions(t, nil, register, test)
}

// RunWithOptions is like [Run], but creates the pods with the given options, which may be nil. Use
// it to test your middleware, hooks and queues.
//
// Limits such as Concurrency apply to each of the two pods, and both pods call the hooks, possibly
// at the same time. The cluster ignores Name. If Queues is set, the pods serve exactly those queues,
// and work in another queue fails the test. Otherwise the cluster serves every queue that is used.
func RunWithOptions(t *testing.T, opts *core.Options, register func(*core.Scheduler), test func(t *testing.T, c *Cluster)) {
	t.Helper()
	if opts == nil {
		opts = &core.Options{}
	}
	t.Context().Done() // creates the channel now, because the outer test could not close one that belongs to the bubble
	bubble.Test(t, func(t *testing.T) {
		store := newWatchedStore()
		c := &Cluster{t: t, store: store, opts: *opts, register: register, control: make(chan struct{}, 1), cancelled: map[core.Trigger]bool{}}
		client, err := core.New(store, &core.Options{Name: "test", OnEvent: c.listen, OnEnqueue: opts.OnEnqueue})
		if err != nil {
			t.Fatal(err)
		}
		c.Scheduler = client
		store.onCancel = c.recordCancellations
		store.onPause = c.pause
		defer c.shutDown() // synctest waits for all goroutines in the bubble to exit
		c.deploy()
		test(t, c)
	})
}

// Put creates or updates jobs using [core.Scheduler.Put].
func (c *Cluster) Put(jobs ...core.Job) {
	c.t.Helper()
	for _, job := range jobs {
		if err := c.Scheduler.Put(c.t.Context(), job); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Once runs a job a single time and returns the outcome. It uses the job's payload, timeout and
// retry policy, but ignores the schedule and the required jobs. Once advances the clock to the time
// when the run ends, or slightly later.
//
// The job must name its handler in job.Handler or job.ID. If both are set, job.Handler is used. All
// other fields are optional.
func (c *Cluster) Once(job core.Job) core.Outcome {
	c.t.Helper()
	job.Handler = cmp.Or(job.Handler, job.ID)
	c.onceCalls++
	job.ID = fmt.Sprintf("once/%d", c.onceCalls)
	job.Schedule = core.At(time.Now().Add(time.Second))
	job.Requires = nil
	job.RequiresWithin = 0
	c.Put(job)
	for end := time.Now().Add(longestWait); time.Now().Before(end); {
		c.step(end)
		if outcomes := c.Outcomes(job.ID); len(outcomes) > 0 {
			return outcomes[0]
		}
	}
	c.t.Fatalf("handler %s did not finish within a year of simulated time", job.Handler)
	return core.Outcome{}
}

// unservedJob returns an error if a job needs a handler that no pod has, because that job would wait
// forever.
func (c *Cluster) unservedJob() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unserved == nil {
		return nil
	}
	return fmt.Errorf("%w; register its handler in the function that is passed to Run", c.unserved)
}
