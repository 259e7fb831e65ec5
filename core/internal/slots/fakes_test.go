package slots

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	ms        = time.Millisecond
	testQueue = "q"
)

var errStore = errors.New("store is unavailable")

// A world holds the time, the records and the sessions that the pods share.
type world struct {
	t       *testing.T
	elapsed time.Duration
	records map[string]storetype.Record
	dead    map[string]bool
	move    *meta.Move
}

func newWorld(t *testing.T) world {
	t.Helper()
	return world{t: t, records: map[string]storetype.Record{}, dead: map[string]bool{}}
}

func storeTime(elapsed time.Duration) clock.Micros {
	return 20_000*clock.Day + clock.FromDuration(elapsed)
}

func (w *world) now() clock.Reading {
	return clock.Reading{Mono: 1000*time.Second + w.elapsed, Store: storeTime(w.elapsed)}
}

func (w *world) liveness(session string) step.Liveness {
	if w.dead[session] {
		return step.Dead
	}
	return step.Alive
}

// prepare reads the record of a write, and returns the operation on it, or nil.
func (w *world) prepare(write *Write) *storetype.Op {
	rec := w.records[write.Key()]
	rec.Key = write.Key()
	op := write.Op(&rec, &Env{Now: w.now().Store, Move: w.move, Alive: w.liveness, Suspected: func(string) bool { return false }})
	if op != nil {
		op.Old = rec
	}
	return op
}

// commit applies an operation with compare-and-set.
func (w *world) commit(op *storetype.Op) bool {
	if w.records[op.Old.Key].Version != op.Old.Version {
		return false
	}
	w.records[op.Old.Key] = storetype.Record{Version: op.Old.Version + 1, State: op.New.State}
	return true
}

func (w *world) state(group string) semaphore.State {
	state, err := semaphore.Decode(new(w.records[keyspace.GroupPrefix+group]))
	if err != nil {
		w.t.Fatal(err)
	}
	return state
}

// A testPod owns a table. It implements Lanes for testQueue.
type testPod struct {
	name       string
	session    string
	table      *Table
	conditions Conditions
	idle       bool // see Config.IdleHelper

	permits lane.Permits
	backlog int // tasks that wait in testQueue
}

func newPod(name string, seed uint64, idleHelper func(string, *Request) bool) *testPod {
	p := &testPod{name: name, conditions: Conditions{Supply: Supply{Workers: 1}, RoundTrip: 10 * ms, Pods: 2}}
	random := rand.New(rand.NewPCG(seed, 1))
	p.table = New(Config{Member: name, Stripes: 16, Queues: []string{testQueue}, Lanes: p, Rand: random, IdleHelper: idleHelper})
	p.setSession(name + "1")
	return p
}

func (p *testPod) setSession(session string) {
	p.session = session
	p.conditions.MayWrite = session != ""
	p.table.SetSession(session)
}

func (p *testPod) Permits(string) *lane.Permits             { return &p.permits }
func (p *testPod) TopPriority(string) (int, bool)           { return 0, p.backlog > 0 }
func (p *testPod) WaitingLanes(string, int) (lanes float64) { return float64(min(p.backlog, 1)) }
func (*testPod) ShareEqually(string, lane.Resource)         {}

// takeTurn gives a task of the backlog its turn, and reports whether the task may start.
func (p *testPod) takeTurn(r *testRun) bool {
	p.permits.Turns++
	if !p.table.UsePermit(testQueue, r) {
		return false
	}
	p.backlog = max(0, p.backlog-1)
	return true
}

// A testRun implements Waiter and Run.
type testRun struct {
	name    string
	request *Request
	facts   map[string]bool // the results of the Waiter methods

	startedAt clock.Micros
	over      bool
}

func newRun(name string) *testRun { return &testRun{name: name, facts: map[string]bool{}} }

func (r *testRun) Claiming() bool                 { return r.facts["claiming"] }
func (r *testRun) Yields() bool                   { return r.facts["yields"] }
func (r *testRun) Shared() bool                   { return r.facts["shared"] }
func (r *testRun) Outranked() bool                { return r.facts["outranked"] }
func (r *testRun) Gone() bool                     { return r.facts["gone"] }
func (r *testRun) HasSuccessor(clock.Micros) bool { return r.facts["successor"] }
func (r *testRun) SuccessorHasWorker() bool       { return r.facts["successor-has-worker"] }

func (r *testRun) Start() (at clock.Micros, decided bool) {
	return r.startedAt, r.startedAt != 0 || r.over
}

// want returns a request as a pod describes it for a job or a task.
func (r *testRun) want(group string, limits semaphore.OwnLimits, label lane.Label, due clock.Micros) *Request {
	request := &Request{Group: group, Job: r.name, Limits: limits, Since: label.SlotOrder(due), Waiter: r}
	if label.Job {
		request.Series, request.Recurs, request.Budgeted = r.name, true, true
	} else {
		request.Series, request.Passes = group, true
	}
	return request
}
