//go:build belfrysim

package sim

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A workloadRun is one simulation of a workload. Its checks use only the calls of the handlers and
// the events that end runs.
type workloadRun struct {
	*workload

	t       *testing.T
	world   *world
	start   time.Time
	planned []plannedTask // indexed by task ID
	byName  map[string]*tenant

	mu         sync.Mutex
	kill       map[string]func() // kills the current process of each pod
	calls      []*workCall
	killed     []podCrash
	succeeded  map[string]bool // by run
	active     map[*tenant]int
	successes  map[*tenant]int // each run counts once
	unfinished int             // healthy tasks and one-off jobs without a success
	culprits   int             // tasks that kill their pod and are not lost yet
	ended      time.Duration   // zero until the observation ends
}

type podCrash struct {
	pod string
	at  time.Duration
}

// runWorkload simulates w in a subtest with the given name, until done returns true. It calls done
// every second, with the lock held.
func runWorkload(t *testing.T, name string, w *workload, done func(*workloadRun) bool) *workloadRun {
	t.Helper()
	r := &workloadRun{
		workload: w, planned: w.arrivals(), byName: map[string]*tenant{}, kill: map[string]func(){},
		succeeded: map[string]bool{}, active: map[*tenant]int{}, successes: map[*tenant]int{},
	}
	for _, tenant := range w.tenants {
		r.byName[tenant.name] = tenant
		if tenant.once > 0 {
			r.unfinished++
		}
	}
	for _, task := range w.tasks {
		if task.tenant.fault == "" {
			r.unfinished++
		}
		if task.tenant.fault == faultPoison {
			r.culprits++
		}
	}
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			r.t = t
			r.simulate(done)
		})
	})
	return r
}

func (r *workloadRun) now() time.Duration { return time.Since(r.start) }

func (r *workloadRun) simulate(done func(*workloadRun) bool) {
	w := &world{start: time.Now(), failed: make(chan struct{}), server: newServer(), rand: rand.New(rand.NewPCG(r.seed, 2))}
	w.Shape = Shape{Pods: r.pods, TTL: 10 * time.Second}
	if r.killsPods() { // the pods take over and restart the runs between two crashes
		w.TTL = 3 * time.Second
	}
	w.faults = faults{OneWay: r.oneWay, NoHint: 0.1}
	w.check = newChecker(w)
	w.server.onCommit = func(*change) {}
	r.world = w
	r.start = time.Now().Add(2 * time.Second) // the pods need this time to form a cluster
	client, err := core.New(w.connect("client"), nil)
	if err != nil {
		r.t.Fatal(err)
	}

	ctx, stop := context.WithCancel(r.t.Context())
	defer w.tasks.Wait()
	defer w.life.Wait()
	defer stop()
	for pod := range r.pods {
		w.life.Go(func() { r.supervise(ctx, r.podName(pod)) })
	}
	if r.failingPod {
		w.life.Go(func() { r.supervise(ctx, brokenPod) })
	}
	w.life.Go(func() { r.submit(ctx, client) })
	w.life.Go(func() { r.crashLoop(ctx) })
	for r.ended == 0 {
		w.pause(time.Second)
		r.mu.Lock()
		if r.now() > 0 && done(r) {
			r.ended = r.now()
		}
		r.mu.Unlock()
	}
}

// waitUntil sleeps until the given time of the workload. It returns false if ctx ends first.
func (r *workloadRun) waitUntil(ctx context.Context, at time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(at - r.now()):
	}
	return ctx.Err() == nil
}

// submit stores the jobs, and then enqueues each task at its time.
func (r *workloadRun) submit(ctx context.Context, client *core.Scheduler) {
	for _, t := range r.tenants {
		if !t.isJob() {
			continue
		}
		job := core.Job{
			ID: t.name, Handler: t.handler, Schedule: core.At(r.start.Add(t.once)), Retry: t.retry,
			Recover: core.RecoverRerun, Labels: map[string]string{"tenant": t.name},
		}
		if t.every > 0 {
			job.Schedule = core.Every(t.every)
			job.NotBefore = r.start
		}
		if err := client.Put(ctx, job); err != nil {
			r.t.Error(err)
		}
	}

	enqueued := map[*tenant]int{}
	for id, planned := range r.planned {
		if !r.waitUntil(ctx, planned.at) {
			return
		}
		t := planned.tenant
		task := core.Task{
			ID: strconv.Itoa(id), Handler: t.handler, Retry: t.retry,
			Group: t.group, GroupLimit: t.limit, GroupRate: t.rate, Ordered: t.ordered,
			Labels: map[string]string{"tenant": t.name, "id": strconv.Itoa(id), "number": strconv.Itoa(enqueued[t])},
		}
		enqueued[t]++
		if t.fault == faultHangs {
			task.Timeout = time.Second
		}
		if _, err := client.Enqueue(ctx, task); err != nil && ctx.Err() == nil {
			r.t.Error(err)
		}
	}
}

// crashLoop kills pods at the planned times.
func (r *workloadRun) crashLoop(ctx context.Context) {
	for _, at := range r.crashes {
		if !r.waitUntil(ctx, at) {
			return
		}
		for pod := range r.crashedPods {
			r.crash(r.podName(pod))
		}
	}
}

func (r *workloadRun) crash(pod string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.killed = append(r.killed, podCrash{pod, r.now()})
	r.kill[pod]()
}

// supervise runs a pod, and restarts it a second after each crash.
func (r *workloadRun) supervise(ctx context.Context, name string) {
	for ctx.Err() == nil {
		store := r.world.connect(name)
		s, err := core.New(store, &core.Options{Name: name, Concurrency: r.workers, SessionTTL: r.world.TTL, OnEvent: r.observeLoss})
		if err != nil {
			r.t.Error(err)
			return
		}
		process, exit := context.WithCancel(ctx)
		r.mu.Lock()
		r.kill[name] = func() {
			_ = store.Close()
			exit()
		}
		r.mu.Unlock()
		for _, handler := range workloadHandlers {
			s.Handle(handler, func(_ context.Context, run core.Run) error { return r.work(process, &run) })
		}
		r.world.life.Go(func() { _ = s.Run(process) })
		<-process.Done()
		r.world.pause(time.Second)
	}
}

// until returns a condition that ends a simulation at the given time.
func until(end time.Duration) func(*workloadRun) bool {
	return func(r *workloadRun) bool { return r.now() >= end }
}

// untilRecovered returns a condition that ends a simulation when its work is complete, or at the deadline.
func untilRecovered(deadline time.Duration) func(*workloadRun) bool {
	return func(r *workloadRun) bool { return r.recovered() || r.now() >= deadline }
}

// checkTenants applies check to each healthy tenant and job. It prints the history of the first failure.
func (r *workloadRun) checkTenants(t *testing.T, check func(*tenant) error) {
	t.Helper()
	var harmed []string
	for _, tenant := range r.tenants {
		if tenant.fault != "" {
			continue
		}
		err := check(tenant)
		if err == nil {
			continue
		}
		if len(harmed) == 0 {
			t.Errorf("%v %v\n%s", tenant, err, r.history(tenant))
		}
		harmed = append(harmed, tenant.name)
	}
	if len(harmed) > 1 {
		t.Errorf("the check also fails for %v", harmed[1:])
	}
}
