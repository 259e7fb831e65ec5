package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/scratch"
)

const (
	// putters is the number of goroutines that store jobs concurrently.
	putters = 4

	// envSessionTTL names the environment variable that overrides the pods' session TTL. Tests set
	// a long TTL, so that a stalled machine cannot make a pod lose its runs.
	envSessionTTL = "BELFRY_BENCH_SESSION_TTL"
)

// errInputClosed means that a host's input was closed before the host received a stop request.
var errInputClosed = errors.New("the parent benchmark process has exited")

// Host is the main function of a child process that runs pods for a benchmark (see
// [Config.Command]). It reads the parent's requests from the input stream and writes responses to
// the output stream. It passes each pod to onPod before it runs the pod.
//
// Host returns when the input stream is closed, when ctx is cancelled, or when the benchmark
// exceeds its time limit. Host returns nil if the parent stopped the pods and then closed the input
// stream.
//
// After Host returns, a goroutine may still be reading the input stream. Closing the stream ends
// that goroutine.
func Host(ctx context.Context, in io.Reader, out io.Writer, open backend.Opener, log *slog.Logger, onPod func(*core.Scheduler)) error {
	return (&host{open: open, onPod: onPod, log: log, out: json.NewEncoder(out)}).runUntilDone(ctx, in)
}

func (h *host) runUntilDone(ctx context.Context, in io.Reader) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	h.fail = cancel
	err := h.serve(ctx, readRequests(ctx, in, cancel))
	switch {
	case err == nil:
	case !errors.Is(err, errInputClosed):
		_ = h.out.Encode(response{Error: err.Error()}) //nolint:errchkjson // the write fails only if the parent has stopped reading
	case h.stopped:
		return nil
	}
	return err
}

// readRequests decodes requests from in until ctx is cancelled or in is closed. When in is closed,
// it calls leave.
func readRequests(ctx context.Context, in io.Reader, leave context.CancelCauseFunc) <-chan request {
	requests := make(chan request)
	go func() {
		dec := json.NewDecoder(in)
		for {
			var o request
			if err := dec.Decode(&o); err != nil {
				leave(errInputClosed)
				return
			}
			select {
			case <-ctx.Done():
				return
			case requests <- o:
			}
		}
	}()
	return requests
}

// A host runs the pods of one process.
type host struct {
	onPod func(*core.Scheduler) // may be nil
	open  backend.Opener
	peer  PeerRun // runs another scheduler's pods; if set, open and log are nil
	log   *slog.Logger
	out   *json.Encoder
	fail  context.CancelCauseFunc

	config  startRequest
	store   *countingStore
	opened  []core.Store // all stores that the host must close
	pods    []*pod
	callers []*caller          // clients of the store-only benchmark
	stop    context.CancelFunc // stops the pods
	web     string             // dashboard URL, if the host serves the dashboard
	done    sync.WaitGroup
	life    *time.Timer // shuts the host down at its time limit

	begin        chan struct{} // closed by a Begin request; nil except in a named task workload
	lostSessions atomic.Int64

	stopped bool
}

// A pod is one scheduler instance and the executions that its handler has recorded.
type pod struct {
	session func() string // returns "" until the pod is ready
	submit  SubmitTask    // nil except in the task benchmark

	// submitBatch stores the tasks numbered from to to-1. It is nil for a third-party scheduler.
	submitBatch func(ctx context.Context, from, to int, length time.Duration) error

	callTimes []time.Duration // of the calls of submit in timed phases

	accepted atomic.Int64    // tasks that submit has stored
	begin    <-chan struct{} // if not nil, the pod runs no task until the channel is closed
	recorder recorder
	late     atomic.Pointer[lateWatch] // nil unless late starts are being counted
	err      error                     // set when the scheduler has stopped
}

func podName(n int) string { return "pod-" + strconv.Itoa(n) }

func recordsPath(dir string, pod int) string { return filepath.Join(dir, podName(pod)+".records") }

// serve handles requests until one fails or ctx is cancelled.
func (h *host) serve(ctx context.Context, requests <-chan request) error {
	defer h.close()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case o := <-requests:
			a, err := h.handle(ctx, &o)
			if err != nil {
				return err
			}
			if err := h.out.Encode(a); err != nil {
				return fmt.Errorf("write response: %w", err)
			}
		}
	}
}

func (h *host) handle(ctx context.Context, o *request) (response, error) {
	switch {
	case o.Start != nil:
		h.config = *o.Start
		ready, err := h.start(ctx)
		return response{Ready: ready}, err
	case h.store == nil:
		return response{}, errors.New("the benchmark's child process is not initialized; send it a start request first")
	case o.Put != nil:
		took, err := h.put(ctx, *o.Put)
		return response{Took: took.Seconds()}, err
	case o.Measure != nil:
		used, err := h.measure(ctx, *o.Measure, o.Late)
		return response{Measure: used}, err
	case o.Limit != nil:
		a, err := h.limit(ctx, *o.Limit)
		return response{Limit: a}, err
	case o.Submit != nil:
		submitted, err := h.pods[0].submitAll(ctx, *o.Submit)
		return response{Submitted: submitted, Accepted: int(h.pods[0].accepted.Load())}, err
	case o.CallTimes:
		return response{CallTimes: h.pods[0].callTimes}, nil
	case o.Executions:
		return response{Executions: h.executions(), LostSessions: int(h.lostSessions.Load())}, nil
	case o.Begin && h.begin != nil:
		close(h.begin)
		return response{}, nil
	case o.Heap:
		return response{Weight: liveHeap()}, nil
	case o.CPU:
		cpu, _ := cpuTime() // readyResponse.CPU has reported whether it is known
		return response{CPU: cpu.Seconds()}, nil
	case o.Weigh:
		return response{Weight: residentMemory()}, nil
	case o.Stop:
		trouble, err := h.finish()
		return response{Stopped: trouble}, err
	case o.Count:
		return h.explain(ctx, o.Missing)
	}
	return response{}, errors.New("received an empty request")
}

// start opens the store and runs the pods.
func (h *host) start(ctx context.Context) (*readyResponse, error) {
	h.life = time.AfterFunc(h.config.Life, func() { h.fail(fmt.Errorf("the host process exceeded its time limit of %v", h.config.Life)) })
	opening, cancel := context.WithTimeout(ctx, h.config.Wait)
	defer cancel()
	h.store = &countingStore{}
	if h.config.Workload.TaskLoad != "" {
		h.begin = make(chan struct{})
	}
	run := h.runPeer
	if h.peer == nil {
		var err error
		if h.store.Store, err = h.open(opening, scratch.URL(h.config.Address)); err != nil {
			return nil, err
		}
		h.opened = append(h.opened, h.store.Store)
		run = h.run
	}
	running, stop := context.WithCancel(ctx)
	h.stop = stop
	for _, n := range h.config.Pods {
		if h.config.Bare {
			break
		}
		if err := run(running, n); err != nil {
			return nil, err
		}
	}
	return h.ready(opening)
}

// run starts pod n.
func (h *host) run(ctx context.Context, n int) error {
	ttl, err := time.ParseDuration(cmp.Or(os.Getenv(envSessionTTL), "0s")) //nolint:forbidigo // a host is the main function of its own process
	if err != nil {
		return fmt.Errorf("%s: %w; use a duration such as 2m", envSessionTTL, err)
	}
	w := &h.config.Workload
	store, err := h.podStore(ctx)
	if err != nil {
		return err
	}
	queue := h.config.Run
	if w.TaskLoad != "" {
		queue = "default" // the run has its own namespace, and a queue name would add to each task's size
	}
	s, err := core.New(store, &core.Options{
		Name: podName(n), Concurrency: w.Concurrency, Queues: []string{queue}, Drain: w.Drain(), SessionTTL: ttl, Logger: h.log,
	})
	if err != nil {
		return err
	}
	if h.onPod != nil {
		h.onPod(s)
	}
	p := &pod{session: s.Session}
	if h.config.Stream {
		if err := p.recorder.stream(recordsPath(h.config.Dir, n)); err != nil {
			return err
		}
	}
	if w.Tasks > 0 {
		p.serveTasks(s, queue, w.taskLoad())
	} else {
		s.Handle(handlerName, p.handler(w.Handler))
	}
	if h.config.Web && n == h.config.Pods[0] {
		if h.web, err = h.serveWeb(ctx, s); err != nil {
			return err
		}
	}
	if h.begin != nil {
		h.addDeferred(ctx, n, p, s)
	} else {
		h.add(ctx, n, p, s.Run)
	}
	return nil
}

// podStore returns the store for the next pod. If the store's load is measured, each pod has its own
// connections, as it would in its own process.
func (h *host) podStore(ctx context.Context) (core.Store, error) {
	switch w := &h.config.Workload; {
	case w.Tasks == 0:
		return h.store, nil
	case len(h.pods) == 0 || !w.taskLoad().metered:
		return h.store.Store, nil // countingStore would hide the store's optional interfaces
	}
	ctx, cancel := context.WithTimeout(ctx, h.config.Wait)
	defer cancel()
	store, err := h.open(ctx, scratch.URL(h.config.Address))
	if err != nil {
		return nil, err
	}
	h.opened = append(h.opened, store)
	return store, nil
}

// add runs a pod in a new goroutine. The host fails if the pod stops before ctx is cancelled.
func (h *host) add(ctx context.Context, n int, p *pod, run func(context.Context) error) {
	h.pods = append(h.pods, p)
	h.done.Go(func() {
		p.err = run(ctx)
		if ctx.Err() == nil {
			h.fail(fmt.Errorf("%s stopped unexpectedly: %w", podName(n), p.err))
		}
	})
}

// handler returns a job handler that records each execution.
func (p *pod) handler(takes time.Duration) core.Handler {
	return func(ctx context.Context, run core.Run) error {
		start := time.Now().UnixNano()
		return p.execute(ctx, record{
			job: jobNumber(run.Job), attempt: uint32(run.Attempt), fire: run.Fire.UnixNano(), start: start, token: run.Token,
		}, takes)
	}
}

// execute sleeps for the handler time and then records the execution.
func (p *pod) execute(ctx context.Context, x record, takes time.Duration) error {
	if w := p.late.Load(); w != nil {
		w.observe(x.fire, x.start)
	}
	err := wait(ctx, takes)
	x.end = time.Now().UnixNano()
	p.recorder.add(x)
	return err
}

// wait sleeps for d. If ctx is cancelled first, it returns the cause.
func wait(ctx context.Context, d time.Duration) error {
	if d > 0 && !ctxtime.Sleep(ctx, d) {
		return context.Cause(ctx)
	}
	return nil
}

// ready waits until every pod has opened a session.
func (h *host) ready(ctx context.Context) (*readyResponse, error) {
	_, hasCPU := cpuTime()
	a := &readyResponse{GOGC: runtimeMetric("/gc/gogc:percent"), Web: h.web, Deferred: h.begin != nil, Dispatch: true, CPU: hasCPU}
	for i, p := range h.pods {
		for p.session() == "" {
			if err := wait(ctx, 10*time.Millisecond); err != nil {
				return nil, fmt.Errorf("stopped waiting for %s to open a session: %w", podName(h.config.Pods[i]), err)
			}
		}
		a.Sessions, a.Tasks = append(a.Sessions, p.session()), p.submit != nil
	}
	return a, nil
}

// close stops the pods and closes the store.
func (h *host) close() {
	if h.life != nil {
		h.life.Stop()
	}
	if h.stop != nil {
		h.stop()
	}
	h.done.Wait()
	for _, store := range h.opened {
		_ = store.Close() // the pods have already reported any failed writes
	}
}
