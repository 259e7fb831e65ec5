//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The timeline of an overload. Every queue has waiting tasks from the start until overloadEnd.
const (
	steadyFrom  = 3 * time.Second
	holdFrom    = 15 * time.Second
	crashFrom   = 19 * time.Second // the hold ends; then a pod dies and the network starts to fail
	overloadEnd = 30 * time.Second
)

const (
	overloadWorkers = 12
	longestTask     = 400 * time.Millisecond
)

// An overload simulates pods that have more tasks than they can run. Its checks use what the handlers
// have recorded, and the reads that move work between pods.
type overload struct {
	t      *testing.T
	w      *world
	client *core.Scheduler

	mu       sync.Mutex
	rand     *rand.Rand
	enqueued map[string]int // number of tasks, by series
	calls    []*handlerCall // in the order of their starts

	handovers []handover
	tickReads []tickRead
}

// A handlerCall is one attempt. Its times count from the start of the simulation.
type handlerCall struct {
	core.Run

	series          string // the task's ID without its number; empty for a job
	number          int
	pod             int
	due, start, end time.Duration
}

// TestOverload checks the order, the fairness and the safety of tasks under permanent overload.
func TestOverload(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	for i := range (*seeds + 3) / 4 {
		seed := *from + uint64(i)
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { newOverload(t, seed).run() })
		})
	}
}

func newOverload(t *testing.T, seed uint64) *overload {
	t.Helper()
	w := &world{start: time.Now(), failed: make(chan struct{}), server: newServer(), rand: rand.New(rand.NewPCG(seed, 1))}
	w.Shape = Shape{Pods: 2 + w.rand.IntN(2), TTL: 3 * time.Second}
	w.faults = faults{OneWay: 300 * time.Microsecond, NoHint: 0.3, Lost: 0.01, DropReads: 0.01, LateTime: time.Second}
	w.check = newChecker(w)
	w.server.onCommit = func(*change) {}
	w.calm.Store(true)
	o := &overload{t: t, w: w, rand: w.fork(), enqueued: map[string]int{}}
	var err error
	o.client, err = core.New(w.connect("client"), nil)
	o.must(err)
	return o
}

func (o *overload) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *overload) now() time.Duration { return time.Since(o.w.start) }

func (o *overload) run() {
	ctx, stop := context.WithCancel(o.t.Context())
	defer o.w.tasks.Wait()
	defer o.w.life.Wait()
	defer stop()

	o.enqueueBacklog()
	o.w.start = time.Now()
	victim := o.startPod(ctx, 0)
	for i := 1; i < o.w.Pods; i++ {
		o.startPod(ctx, i)
	}
	o.must(o.client.Put(ctx, core.Job{ID: "tick", Handler: "work", Schedule: core.Every(time.Second), Priority: -100}))
	for o.now() < holdFrom {
		o.enqueue(1, "urgent", core.Task{Priority: 100})
		o.w.pause(230 * time.Millisecond)
	}

	o.must(admin.New(o.client).Hold(ctx, admintype.Hold{Queue: "light", Reason: "test"}))
	held := o.now()
	o.w.pause(crashFrom - o.now())
	o.must(admin.New(o.client).EndHold(ctx, "light"))
	o.w.pause(time.Second)
	o.checkShownRunning()
	// A claim whose response never arrives is lost by design, so the pod dies between two claims.
	for o.claiming(0) {
		o.w.pause(time.Millisecond)
	}
	o.must(victim.Close())
	o.startPod(ctx, o.w.Pods)
	o.w.pause(100 * time.Millisecond)
	o.w.calm.Store(false)
	o.w.pause(overloadEnd - o.now())
	o.w.calm.Store(true)
	o.w.pause(30 * time.Second)

	o.mu.Lock()
	defer o.mu.Unlock()
	o.checkWaits()
	o.checkShares()
	o.checkGroups()
	o.checkUnstarted(held)
}

func (o *overload) enqueueBacklog() {
	pods := o.w.Pods
	o.enqueue(550*pods, "heavy", core.Task{})
	o.enqueue(200*pods, "light", core.Task{Queue: "light", AtMostOnce: true})
	o.enqueue(110*pods, "capped", core.Task{Queue: "capped"})
	o.enqueue(150*pods, "big", core.Task{Queue: "tenants", Group: "big", GroupLimit: 200})
	for _, name := range []string{"serial1", "serial2", "ordered1", "ordered2"} {
		retry := core.Retry{Delay: 200 * time.Millisecond}
		o.enqueue(90, name, core.Task{Queue: "tenants", Group: name, Ordered: strings.HasPrefix(name, "ordered"), Retry: retry})
	}
}

func (o *overload) enqueue(n int, series string, task core.Task) {
	task.Handler = "work"
	for range n {
		task.ID = fmt.Sprint(series, "-", o.enqueued[series])
		_, err := o.client.Enqueue(o.t.Context(), task)
		o.must(err)
		o.enqueued[series]++
	}
}

func (o *overload) startPod(ctx context.Context, pod int) *conn {
	store := o.w.connect(strconv.Itoa(pod))
	s, err := core.New(&handoverRecorder{conn: store, overload: o, pod: pod, full: map[string]bool{}}, &core.Options{
		Name:         strconv.Itoa(pod),
		Concurrency:  overloadWorkers,
		Queues:       []string{core.DefaultQueue, "light", "capped", "tenants"},
		QueueWeights: map[string]int{core.DefaultQueue: 6, "light": 2, "capped": 100, "tenants": 3},
		QueueLimits:  map[string]int{"capped": 1},
		SessionTTL:   o.w.TTL,
		OnEvent:      func(core.Event) {},
	})
	o.must(err)
	s.Handle("work", func(_ context.Context, run core.Run) error { return o.work(pod, &run) })
	o.w.life.Go(func() { _ = s.Run(ctx) })
	return store
}

func (o *overload) work(pod int, run *core.Run) error {
	o.mu.Lock()
	call := &handlerCall{Run: *run, pod: pod, due: run.Fire.Sub(o.w.start), start: o.now(), end: o.now()}
	if _, id, isTask := strings.Cut(run.Job, "~"); isTask {
		series, number, _ := strings.Cut(id, "-")
		call.series = series
		call.number, _ = strconv.Atoi(number)
		if call.start < overloadEnd {
			call.end += longestTask - time.Duration(o.rand.Int64N(int64(longestTask/3)))
		}
	}
	fails := strings.HasPrefix(call.series, "ordered") && run.Attempt < 3 && o.rand.IntN(5) == 0
	o.calls = append(o.calls, call)
	o.mu.Unlock()

	o.w.pause(call.end - call.start)
	if fails {
		return errWork
	}
	return nil
}

// claiming reports whether one of the pod's workers has just become free.
func (o *overload) claiming(pod int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.calls, func(c *handlerCall) bool { return c.pod == pod && (o.now()-c.end).Abs() < 15*time.Millisecond })
}
