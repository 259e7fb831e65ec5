//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Options configures one simulation. All other parameters are drawn from the seed.
type Options struct {
	Test  string // the top-level test, for the command that reruns a violation
	Seed  uint64
	For   time.Duration // duration of the fault phase; 0 means 30 s
	Shape func(*Shape)  // overrides the randomly drawn parameters

	Script func(context.Context, *nemesis) // replaces the random faults with a fixed script
}

// A Shape holds the parameters of a simulation.
type Shape struct {
	Pods           int
	Jobs           int           // number of jobs that simulated users change
	ProbeEvery     time.Duration // period of the probe jobs; 0 means 500 ms
	Probes         int           // number of unchanging jobs that measure lateness
	TTL            time.Duration
	Slots          int
	Queues         int
	Faults         faults
	Nemesis        []string // faults to inject, such as "kill", "freeze", "drain", "cut", "jump", "stall", "moved" and "failover"
	Every          time.Duration
	UserInterval   time.Duration // mean time between user operations
	Locks          bool
	Requests       bool    // a user asks for one-offs, manual runs and downstream runs; ignored if Weak
	Tasks          bool    // users enqueue, cancel, reschedule and retry tasks
	Timing         bool    // users also choose unions, intervals after completion and joins
	LowCaps        bool    // lowers the engine's limits
	Roster         bool    // the pods behave like a large fleet
	Rate           float64 // the server's capacity in operations per second
	Counter        bool    // record versions are plain counters, so a number can be reused
	Weak           bool    // failovers lose acknowledged commits, so triggers can be claimed twice
	SkewDay        bool    // clocks may be a day off
	Slow           time.Duration
	MinPeriod      time.Duration // shortest period of a job
	Members        int           // number of pods that are Raft members; 0 selects the simulated server
	Offset         time.Duration // maximum clock offset of a Raft member
	NoClock        bool          // the store has no clock
	PushHeartbeats bool          // the store notifies pods of each heartbeat
	KeepID         bool          // a wiped member keeps its ID, which breaks a rule of the Raft backend
}

// A world holds the state of one simulation.
type world struct {
	Shape

	opts   Options
	faults faults
	server *server
	raft   *cluster // nil if the simulated server is the store
	check  *checker
	ledger *requestLedger
	count  counters
	tasks  sync.WaitGroup // requests in flight
	life   sync.WaitGroup // goroutines of the pods, the users and the nemesis
	owners sync.WaitGroup // users who have enqueued a task
	start  time.Time
	stop   chan struct{} // closed when a check has failed, or at the end
	calm   atomic.Bool   // the fault phase has ended

	mu            sync.Mutex
	rand          *rand.Rand
	pods          []*pod // all pods that were ever started
	events        []event
	clockWarnings map[clockWarning]int // number of clock warnings, by reporting and reported pod
	bad           *Violation
	failed        chan struct{}
}

// An event is a line of the history.
type event struct {
	at    time.Duration
	job   string // empty if the event is not about a job
	text  string
	fault bool
}

// A Violation describes a failed check and the history that led to it.
type Violation struct { //nolint:errname // it is mainly a test result and only incidentally an error
	Seed  uint64
	Check string // the name of the check that found it
	Test  string // the name of the test that ran the simulation
	Text  string
	Job   string
	At    time.Duration
	tail  []event
}

// Error returns the violation, the command that reruns its seed and the end of the history.
func (v *Violation) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, at %v: %s: %s\n", v.Seed, v.At.Round(time.Microsecond), v.Check, v.Text)
	fmt.Fprintf(&b, "again: go test -C test -tags belfrysim ./sim -run '^%s$' -from=%d -seeds=1 -raft=1 -v\n", v.Test, v.Seed)
	for _, e := range v.tail {
		fmt.Fprintf(&b, "  %10.6f %s\n", e.at.Seconds(), e.text)
	}
	return b.String()
}

const (
	tailLines  = 80
	keptEvents = 6000
)

// note adds a line to the history.
func (w *world) note(job, format string, args ...any) {
	w.log(event{at: time.Since(w.start), job: job, text: fmt.Sprintf(format, args...)})
}

// noteFault adds a fault to the history.
func (w *world) noteFault(format string, args ...any) {
	w.log(event{at: time.Since(w.start), text: "* " + fmt.Sprintf(format, args...), fault: true})
}

func (w *world) log(e event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.events) >= 2*keptEvents {
		w.events = append(w.events[:0], w.events[keptEvents:]...)
	}
	w.events = append(w.events, e)
}

// fail records a violation and ends the simulation. Only the first violation is kept.
func (w *world) fail(check, job, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bad != nil {
		return
	}
	w.bad = &Violation{Seed: w.opts.Seed, Test: w.opts.Test, Check: check, Job: job, Text: fmt.Sprintf(format, args...), At: time.Since(w.start)}
	w.bad.tail = w.tail(job)
	close(w.failed)
}

// tail returns the latest events of a job, or of all jobs if job is empty. It also includes the
// latest events of the pods and the server.
func (w *world) tail(job string) []event {
	var out []event
	own, other := tailLines, tailLines/2
	for _, e := range slices.Backward(w.events) {
		switch {
		case e.job != "" && (job == "" || e.job == job):
			if own--; own >= 0 {
				out = append(out, e)
			}
		case e.job == "":
			if other--; other >= 0 || e.fault {
				out = append(out, e)
			}
		}
	}
	slices.Reverse(out)
	return out
}

// violated reports whether a check has failed.
func (w *world) violated() bool { return isClosed(w.failed) }

// isClosed reports whether a channel that carries no values has been closed.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// pause sleeps for d and returns true. It returns false early if the simulation ends.
func (w *world) pause(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-w.stop:
		return false
	case <-w.failed:
		return false
	case <-t.C:
		return true
	}
}

// now returns the store's time.
func (w *world) now() time.Time {
	if w.raft != nil {
		return w.raft.now()
	}
	w.server.mu.Lock()
	defer w.server.mu.Unlock()
	return w.server.clock()
}

// states returns the decoded state of every job, by ID.
func (w *world) states() map[string]core.SimState {
	if w.raft != nil {
		return w.raft.ledger.states()
	}
	return w.server.states()
}

func (w *world) faulty() bool { return !w.calm.Load() }

// fork returns a new random source, so that one goroutine's draws do not depend on another's.
func (w *world) fork() *rand.Rand {
	w.mu.Lock()
	defer w.mu.Unlock()
	return rand.New(rand.NewPCG(w.rand.Uint64(), w.rand.Uint64()))
}

// Run runs one simulation and returns its totals and the first violation, if any. It must be called
// inside a synctest bubble.
func Run(ctx context.Context, o Options) (Totals, error) {
	if o.For == 0 {
		o.For = 30 * time.Second
	}
	w := &world{
		opts: o, start: time.Now(), stop: make(chan struct{}), failed: make(chan struct{}), server: newServer(), clockWarnings: map[clockWarning]int{},
		rand: rand.New(rand.NewPCG(o.Seed, 0x62656c667279)),
	}
	w.Shape = drawShape(w.rand)
	if o.Shape != nil {
		o.Shape(&w.Shape)
	}
	w.faults = w.Faults
	w.check, w.ledger = newChecker(w), newRequestLedger(w)
	if w.Roster {
		defer core.SimLargeFleet()()
	}
	if w.LowCaps {
		defer core.SimLowCaps()()
	}
	w.server.onCommit, w.server.counter, w.server.rate = w.check.commit, w.Counter, w.Rate
	if w.Members > 0 {
		w.raft = newCluster(ctx, w)
	}
	w.note("", "pods %d, jobs %d, TTL %v, weak %v, nemesis %v, faults %+v", w.Pods, w.Jobs, w.TTL, w.Weak, w.Nemesis, w.faults)
	w.run(ctx)
	w.tasks.Wait()
	if w.bad != nil {
		return w.totals(), w.bad
	}
	return w.totals(), nil
}

// run executes the phases of a simulation: faults, recovery, lateness measurement and the final
// checks.
func (w *world) run(ctx context.Context) {
	w.life.Go(func() { w.runPods(ctx) })
	w.life.Go(func() { w.putJobs(ctx) })
	if w.pause(w.opts.For) {
		w.note("", "the faults are over")
		w.calm.Store(true)
		w.healAll()
		w.newPod(ctx, "all", w.fork()) // serves every queue and handler, so that no run waits for one
	}
	if w.pause(w.settling()) {
		w.note("", "the lateness measurement starts")
		w.check.measure()
	}
	if w.pause(measuring) {
		w.check.lateness()
		w.ledger.verify()
		w.awaitCompletionJobs()
	}
	if w.pause(0) {
		w.finish(ctx)
	}
	close(w.stop)
	w.endPods()
	if w.raft != nil {
		w.raft.close()
	}
	w.life.Wait()
	w.owners.Wait()
}

const measuring = 5 * time.Second

// settling returns the time allowed for recovery, in which dead sessions expire and handlers
// return.
func (w *world) settling() time.Duration { return 2*w.TTL + 12*time.Second }

// finish waits for the tasks, pauses all jobs, waits again, and checks that no runs remain.
func (w *world) finish(ctx context.Context) {
	c := w.newClient("closer")
	if w.Tasks {
		w.verifyTasks(ctx, c)
	}
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, id := range w.check.jobs() {
		if err := c.Pause(limited, id, "the end", time.Time{}); err != nil && !isNotFound(err) {
			w.fail("pause", id, "at the end: %v", err)
		}
	}
	if w.pause(3*w.TTL+15*time.Second) && w.awaitBacklogs() {
		w.check.nothingLeft()
		verifying, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		w.verify(verifying)
	}
	if w.Tasks && w.raft == nil && !w.violated() {
		w.outlastOutage(ctx, c)
	}
}
