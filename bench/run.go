package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/scratch"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

// Config specifies which store a benchmark uses and how the benchmark starts its child processes.
type Config struct {
	// Address selects the store. It can be any URL or backend name that [backend.Openers] accepts.
	// It can also be one of the following:
	//
	//   - "raft": all pods form an embedded Raft cluster.
	//   - "raft:3": the first three pods form the cluster, and the other pods connect as clients.
	//   - "start:NAME": the benchmark starts and stops its own server. [Servers] lists the names.
	Address  string
	Programs map[string]string // paths of "redis-server" and "etcd"; by default they are looked up in PATH

	Open backend.Opener // opens the store in the benchmark process; host processes have their own opener

	// Command returns the command that starts a child process for pods. The child process must call
	// [Host]. [Run] talks to the process over its standard input and output.
	Command func(ctx context.Context) *exec.Cmd

	Wait     time.Duration                    // timeout for opening the store and for cleaning up
	PutRate  float64                          // jobs stored per second in earlier runs, used to plan the start time; 0 if unknown
	Peer     *Peer                            // another scheduler to run the workload; nil for belfry
	Search   End                              // stopping conditions for [Ceiling]; the zero value searches to within 5%
	Evidence string                           // directory for the window's execution log (see package evidence); empty for none
	Progress func(format string, args ...any) // receives progress messages; may be nil

	pages int // number of dashboard pages to keep open during the window
}

const (
	// settleFor is how long late triggers may still start after the window and the handler time
	// have passed. It is just under a second because a stopping pod runs the triggers it has
	// already claimed. Stopping just after a whole second would take a second longer.
	settleFor = 900 * time.Millisecond

	// slack is how far storing the jobs may overrun its planned time before their schedules would
	// end too early.
	slack = 5 * time.Minute

	// putRate is the assumed number of jobs stored per second. On a slower store, the window starts
	// later.
	putRate = 20_000

	// putSlack is a fixed allowance added to the planned time for storing the jobs.
	putSlack = 300 * time.Millisecond

	// sameClock is the largest offset at which two clocks are treated as synchronized. It covers
	// normal skew within a network and exceeds a round trip.
	sameClock = 10 * time.Millisecond

	// farFuture is how far ahead jobs are scheduled when they must not fire during the run.
	farFuture = 24 * time.Hour
)

// Run runs the workload once and returns a report that covers the measurement window. Afterwards,
// Run removes everything that it wrote to the store.
//
// Run returns [core.ErrInvalid] if the workload is invalid. It returns other errors if the store or
// a child process fails. Missing and duplicate executions are not errors; the report counts them.
func Run(ctx context.Context, c Config, w Workload) (*Report, error) {
	if err := w.Validate(); err != nil {
		return nil, err
	}
	r := newRun(c, w)
	return r.runSteps(ctx, r.measureIdle, r.put, r.measureWindow, r.settle)
}

func newRun(c Config, w Workload) *run {
	if c.Progress == nil {
		c.Progress = func(string, ...any) {}
	}
	w.Tasks, w.TaskLoad = 0, "" // only RunTasks runs tasks
	return &run{Config: c, w: w, name: "bench-" + strings.ToLower(rand.Text()[:6])}
}

// runSteps starts the cluster, runs the steps in order and returns the report.
func (r *run) runSteps(ctx context.Context, steps ...func(context.Context) error) (*Report, error) {
	return r.withCluster(ctx, func(ctx context.Context) (*Report, error) {
		for _, step := range steps {
			if err := step(ctx); err != nil {
				return nil, err
			}
		}
		return r.report(ctx)
	})
}

// A run holds the state of one benchmark run.
type run struct {
	Config

	w     Workload
	name  string
	bare  bool   // the host processes open the store but run no pods
	trial bool   // abort as soon as the run cannot sustain its rate
	fault *Fault // fault to inject, or nil

	guests []int // pods that run in the process of the previous pod

	target target
	store  core.Store
	dir    string // directory for execution records
	fleet  *fleet
	ready  []readyResponse
	offset clockOffset

	took          time.Duration // time spent storing the jobs
	stored        float64       // jobs stored per second when they were first created
	bounds        span          // period in which the jobs fire, on the store's clock
	idle          *measured
	memorySamples []memorySample // taken before and after storing the jobs; nil if memory was not sampled
	window        measured
	faultText     string // description of the injected fault
	faultSpan     span   // start and end of the fault, on the store's clock
	problems      []string
}

// measured holds the resource use during a window.
type measured struct {
	span // on the store's clock

	hosts   []usage
	server  *Reading // nil if not measured
	machine *float64 // CPU seconds of all processes on the machine; nil if not measured
	memory  int64    // private memory of the largest pod at the end; 0 if unknown
}

// withCluster starts the store and the pods, calls do, and cleans up. It returns the result of do
// only if all of these succeed.
func (r *run) withCluster[T any](ctx context.Context, do func(context.Context) (T, error)) (T, error) {
	var result, none T
	err := r.start(ctx)
	if err == nil {
		result, err = do(ctx)
	}
	err = errors.Join(err, r.cleanUp(context.WithoutCancel(ctx)))
	switch {
	case err == nil:
		return result, nil
	case ctx.Err() != nil:
		return none, fmt.Errorf("the benchmark was interrupted, so there is no report: %w", context.Cause(ctx)) // any other error was caused by the interruption
	}
	return none, err
}

func (r *run) start(ctx context.Context) (err error) {
	if err := r.open(ctx); err != nil {
		return err
	}
	r.Progress("starting %d pods on %s", r.w.Pods, backend.Redact(r.Address))
	r.fleet = &fleet{}
	if r.ready, err = r.fleet.launch(ctx, r.Command, r.startRequests()); err != nil {
		return err
	}
	return r.connect(ctx)
}

// open prepares the run's namespace in the store and the directory for execution records.
func (r *run) open(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	var err error
	if r.target, err = openTarget(ctx, &r.Config, r.name, &r.w); err != nil {
		return err
	}
	_, embedded := r.target.(*raftTarget)
	if spec := r.w.taskLoad(); spec.latency != (tcpproxy.Latency{}) || spec.metered && embedded {
		t, ok := r.target.(delayTarget)
		if !ok {
			return fmt.Errorf(`the %s workload puts a proxy in front of the store, so it needs its own server; use "raft:3", or "redis" or "etcd" with "--start"`, r.w.TaskLoad)
		}
		if err := t.addLatency(ctx, spec.latency); err != nil {
			return err
		}
	}
	if r.dir, err = os.MkdirTemp("", "belfry-bench-"); err != nil {
		return fmt.Errorf("cannot create a directory for execution records: %w", err)
	}
	if embedded || r.Peer != nil {
		return nil
	}
	return r.connect(ctx) // report store errors before starting any pod
}

// connect opens the store unless it is already open. An embedded store can be opened only after the
// pods have started.
func (r *run) connect(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	switch {
	case r.store != nil, r.Peer != nil && r.Peer.Settled == nil:
		return nil
	case r.Peer != nil:
		return r.Peer.Settled(ctx, r.target.address())
	}
	if r.store, err = r.Open(ctx, scratch.URL(r.target.address())); err != nil {
		return err
	}
	switch s := r.target.(type) {
	case *sharedTarget:
		if !isMemory(s.url) {
			s.store = r.store
		}
	case *raftTarget:
		if err := s.settled(ctx, r.store); err != nil {
			return err
		}
	}
	r.offset, err = compareClocks(ctx, r.store)
	return err
}

// startRequests returns one start request per host process. Each pod gets its own process, except
// for guests and on the in-memory store.
func (r *run) startRequests() []startRequest {
	o := startRequest{Run: r.name, Workload: r.w, Dir: r.dir, Wait: r.Wait, Life: r.maxLifetime(), Bare: r.bare, Stream: r.fault != nil || r.w.taskLoad().stream}
	if r.Peer != nil {
		r.bounds.From = ceilSecond(time.Now().Add(peerStart))
		o.Peer, o.Begin = r.Peer.Name, r.bounds.From.Add(-time.Millisecond)
	}
	var requests []startRequest
	for n := range r.w.Pods {
		if n == 0 || !isMemory(r.target.address()) && !slices.Contains(r.guests, n) {
			o.Pods, o.Address, o.Web = nil, r.target.pod(n), n == 0 && r.pages > 0
			requests = append(requests, o)
		}
		last := &requests[len(requests)-1]
		last.Pods = append(last.Pods, n)
	}
	return requests
}

// maxLifetime returns an upper bound on the duration of the run.
func (r *run) maxLifetime() time.Duration {
	if r.w.TaskLoad != "" {
		return r.Wait + r.w.taskLoadLimit()
	}
	return 2*r.putTime() + r.w.Idle + r.w.Warmup + r.w.Window + r.w.Handler + r.Wait + slack + time.Minute + 20*taskTime*time.Duration(r.w.Tasks)
}

// putTime returns the planned time for storing the jobs.
func (r *run) putTime() time.Duration {
	rate := max(r.PutRate, r.stored, putRate)
	if r.w.Daily {
		rate = dailyPutRate
	}
	return putSlack + time.Duration(float64(r.w.storedJobs())/rate*float64(time.Second))
}

// now returns the current time on the store's clock.
func (r *run) now() time.Time { return time.Now().Add(r.offset.by) }

// put stores the jobs and chooses the measurement window. The jobs are scheduled to start firing
// after all of them are stored.
func (r *run) put(ctx context.Context) error {
	if r.w.Daily {
		return r.putDaily(ctx)
	}
	from := r.bounds.From // a peer's pods registered their jobs at startup
	if r.Peer == nil {
		from = ceilSecond(r.now().Add(r.putTime()))
	}
	r.bounds = span{From: from, To: from.Add(r.w.Warmup + r.w.Window + slack)}
	if r.Peer == nil {
		if err := r.putWithin(ctx, r.bounds); err != nil {
			return err
		}
	}
	if r.stored == 0 && r.took > 0 {
		r.stored = float64(r.w.Jobs) / r.took.Seconds()
	}
	if now := r.now(); from.Before(now) {
		r.Progress("storing the jobs took longer than planned; delaying the measurement")
		from = ceilSecond(now)
	}
	r.window.From = ceilSecond(from.Add(r.w.Warmup))
	r.window.To = r.window.From.Add(r.w.Window)
	// The jobs must fire for another second, so that the load does not drop at the end of the
	// window.
	if r.window.To.Add(time.Second).After(r.bounds.To) {
		return fmt.Errorf("too little time is left for the measurement because it took %v to store %d jobs; use fewer jobs", r.took.Round(time.Second), r.w.Jobs)
	}
	return nil
}

func (r *run) putWithin(ctx context.Context, bounds span) error {
	r.Progress("storing %d jobs", r.w.storedJobs())
	a, err := r.fleet.procs[0].call(ctx, request{Put: &bounds})
	if err != nil {
		return err
	}
	r.took = time.Duration(a.Took * float64(time.Second))
	return nil
}

func ceilSecond(t time.Time) time.Time {
	if whole := t.Truncate(time.Second); whole.Before(t) {
		return whole.Add(time.Second)
	}
	return t
}

func (r *run) measureWindow(ctx context.Context) error {
	if r.pages > 0 {
		defer r.openPages(ctx)()
	}
	r.Progress("warming up until %s, then measuring for %v", r.window.From.UTC().Format("15:04:05"), r.w.Window)
	return r.measure(ctx, &r.window)
}
