package bench

import (
	"context"
	"encoding/json"
	"io"
	"time"
)

// A Peer is a third-party scheduler that the benchmark compares with belfry. The peer's pods run in
// processes that call [HostPeer].
type Peer struct {
	Name string

	// Open is an optional function that starts a storage server for the third-party scheduler. If
	// Open is nil, the scheduler uses the store at [Config.Address].
	Open func(ctx context.Context) (PeerStore, error)

	// Settled is an optional function that the benchmark calls after all pods have started. The
	// function must block until the scheduler is ready to run jobs. For example, it may wait for a
	// leader election.
	Settled func(ctx context.Context, address string) error
}

// A PeerStore is a storage server that a [Peer] starts for one benchmark run.
type PeerStore interface {
	Meter

	Address() string
	Close() error
}

// peerTarget adapts a PeerStore to the target interface.
type peerTarget struct{ PeerStore }

func (s peerTarget) address() string             { return s.Address() }
func (s peerTarget) pod(int) string              { return s.Address() }
func (s peerTarget) clean(context.Context) error { return nil }
func (s peerTarget) meter() Meter                { return s }
func (s peerTarget) close() error                { return s.Close() }

// peerStart is the approximate startup time of a peer's pods. Jobs start firing after it.
const peerStart = 500 * time.Millisecond

// A PeerPod holds the inputs for one pod of a third-party scheduler, such as the workload and the
// store address. The pod runs each job by calling [PeerPod.Handle].
type PeerPod struct {
	Peer     string
	Name     string
	Number   int
	Workload Workload
	Address  string    // store address
	Begin    time.Time // no job may fire before this time

	pod *pod
}

// A PeerRun is a function that runs one pod of a third-party scheduler. The function registers the
// jobs, starts the scheduler and calls the ready callback. When ctx is cancelled, the function
// returns as soon as all running handlers have finished.
type PeerRun func(ctx context.Context, p *PeerPod, ready func()) error

// HostPeer is like [Host], but runs the pods of another scheduler.
func HostPeer(ctx context.Context, in io.Reader, out io.Writer, run PeerRun) error {
	return (&host{peer: run, out: json.NewEncoder(out)}).runUntilDone(ctx, in)
}

// Next returns the job's first fire time after the given time.
func (p *PeerPod) Next(job int, after time.Time) time.Time {
	return p.Workload.schedule(job, p.Begin).Next(after)
}

// timerTolerance is how early a timer may fire and still be attributed to the upcoming fire time.
const timerTolerance = 10 * time.Millisecond

// inferFireTime returns the job's latest fire time at start, for schedulers that do not pass the
// fire time to handlers. The result never overstates lateness. If a start is more than one interval
// late, its trigger counts as missing and the next trigger counts as duplicated.
func (p *PeerPod) inferFireTime(job int, start time.Time) time.Time {
	return p.Next(job, start.Add(timerTolerance-p.Workload.Every))
}

// Handle executes a benchmark job once. A third-party scheduler must call Handle at the start of
// every execution. If the scheduler does not know the fire time, pass the zero [time.Time].
//
// Handle records the fire time as the execution's fencing token, because third-party schedulers do
// not provide tokens.
func (p *PeerPod) Handle(ctx context.Context, job int, fire time.Time, attempt int) {
	start := time.Now()
	if fire.IsZero() {
		fire = p.inferFireTime(job, start)
	}
	at := fire.UnixNano()
	_ = p.pod.execute(ctx, record{job: uint32(job), attempt: uint32(attempt), fire: at, start: start.UnixNano(), token: uint64(at)}, p.Workload.Handler)
}

// runPeer runs pod n of a peer.
func (h *host) runPeer(ctx context.Context, n int) error {
	p := &pod{begin: h.begin}
	ready := make(chan struct{})
	p.session = func() string {
		select {
		case <-ready:
			return podName(n)
		default:
			return ""
		}
	}
	o := &h.config
	h.add(ctx, n, p, func(ctx context.Context) error {
		given := &PeerPod{Peer: o.Peer, Name: podName(n), Number: n, Workload: o.Workload, Address: o.Address, Begin: o.Begin, pod: p}
		return h.peer(ctx, given, func() { close(ready) })
	})
	return nil
}
