package plan

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

var seeds = flag.Uint64("seeds", 100, "number of seeds for TestProperties")

const ms = clock.Millisecond

// TestProperties checks the plan against a model under random operations. To replay a failure, run the
// subtest that names its seed.
func TestProperties(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { simulate(t, seed) })
	}
}

func TestSameSeedGivesSameTrace(t *testing.T) {
	first := simulate(t, 1)
	if !slices.Equal(first, simulate(t, 1)) {
		t.Error("seed 1 gave two different traces")
	}
	if slices.Equal(first, simulate(t, 2)) {
		t.Error("seeds 1 and 2 gave the same trace")
	}
}

// A model keeps plain lists of what the plan keeps in heaps and counters.
type model struct {
	testPod

	t       *testing.T
	seed    uint64
	rand    *rand.Rand
	workers int
	trace   []string

	jobs     []*job
	waiting  map[*job]bool
	timers   map[*job]clock.Micros
	reserved map[*job]Reservation
}

func simulate(t *testing.T, seed uint64) (trace []string) {
	t.Helper()
	m := &model{t: t, seed: seed, rand: rand.New(rand.NewPCG(seed, 0))}
	m.waiting, m.timers, m.reserved = map[*job]bool{}, map[*job]clock.Micros{}, map[*job]Reservation{}
	m.workers = pick(m, 1, 2, 4, 8)
	m.open(m.workers, []string{"a", "b"})
	for i := range 24 {
		m.jobs = append(m.jobs, newJob(fmt.Sprint("j", i)))
	}
	for range 150 {
		m.pass(m.upTo(pick(m, 5*ms, 40*ms, 200*ms)))
		for range m.rand.IntN(5) {
			m.operate()
		}
		m.round()
		m.checkWake()
	}
	m.checkProgress()
	return m.trace
}

func pick[T any](m *model, choices ...T) T { return choices[m.rand.IntN(len(choices))] }

func (m *model) upTo(limit clock.Micros) clock.Micros {
	return clock.Micros(m.rand.Int64N(int64(limit)))
}

func (m *model) require(ok bool, format string, args ...any) {
	if !ok {
		m.t.Helper()
		m.t.Fatalf("seed %d, at %d µs: %s\nlatest actions: %q", m.seed, m.now.Store-start.Store, fmt.Sprintf(format, args...), m.trace[max(0, len(m.trace)-10):])
	}
}

// operate applies one random operation.
func (m *model) operate() {
	j := pick(m, m.jobs...)
	switch n := m.rand.IntN(100); {
	case n < 35:
		m.wait(j, pick(m, Worker, Worker, Worker, WorkerForSlot, EarlyAllowance, Receiver, Nothing), m.now.Store+m.upTo(400*ms)-200*ms)
	case n < 43:
		m.timers[j] = m.now.Store + m.upTo(300*ms)
		pick(m, m.plan.SetTimer, m.plan.SetFlexibleTimer)(&j.entry, m.timers[j])
	case n < 46:
		m.plan.Remove(&j.entry)
		m.forget(j)
	case n < 56:
		m.reserve(j)
	case n < 60:
		reason := pick(m, ForWrite, ForListing, ForSlotRequest, ForSlot)
		m.plan.Release(&j.entry, reason)
		if m.reserved[j].Reason == reason {
			delete(m.reserved, j)
		}
	case n < 68:
		m.addTask(m.rand.IntN(4))
	case n < 94 && len(m.runs) > 0:
		m.finish(m.rand.IntN(len(m.runs)), pick(m, time.Millisecond, time.Second))
	case n < 96:
		m.plan.ObserveCommit(m.upTo(100 * ms).Duration())
	default:
		from := pick(m, 0, 0, 0, m.now.Store+m.upTo(300*ms), clock.Never)
		m.conditions = Conditions{ClaimsFrom: from, Stalled: m.rand.IntN(4) == 0, CPUBound: m.rand.IntN(4) == 0}
	}
}

func (m *model) addTask(priority int) {
	task := newJob("task")
	task.isTask, task.spec.Priority = true, priority
	m.inLane = append(m.inLane, task)
}

func (m *model) wait(j *job, need Need, due clock.Micros) {
	j.spec, j.need, j.due = newJob(j.name).spec, need, due
	j.spec.Priority, j.spec.Queue = m.rand.IntN(3), pick(m, "a", "b", "other")
	switch need {
	case WorkerForSlot:
		j.due = min(due, m.now.Store)
	case EarlyAllowance:
		j.claimEarly()
	case Receiver:
		j.deliverTo(pick(m, "mail", "chat"))
	}
	m.plan.Wait(&j.entry, &j.spec, need, j.due)
	m.waiting[j] = true
}

func (m *model) forget(j *job) {
	delete(m.waiting, j)
	delete(m.timers, j)
	if m.reserved[j].Reason == ForListing {
		delete(m.reserved, j)
	}
}

func (m *model) reserve(j *job) {
	r := Reservation{Reason: pick(m, ForWrite, ForListing, ForSlotRequest, ForSlot), From: m.now.Store - m.upTo(200*ms), Until: m.now.Store + m.upTo(600*ms) - 50*ms}
	if r.Reason == ForWrite {
		r.From += m.upTo(300 * ms)
	}
	r.Turn = r.Reason >= ForSlotRequest && m.rand.IntN(4) == 0

	want := r.Reason >= m.reserved[j].Reason
	if want {
		delete(m.reserved, j)
		want = r.Until > max(r.From, m.now.Store) && (r.Reason != ForSlot || m.reservations(inFullGroup) < m.quarter())
	}
	if want {
		m.reserved[j] = r
	}
	m.require(m.plan.Reserve(&j.entry, r) == want, "Reserve(%+v) did not return %t", r, want)
}

func ofJob(r Reservation) bool       { return !r.Turn }
func forGroup(r Reservation) bool    { return !r.Turn && r.Reason >= ForSlotRequest }
func inFullGroup(r Reservation) bool { return r.Reason == ForSlot }

func (m *model) quarter() int { return max(1, m.workers/4) }

// reservations counts the matching reservations that have begun.
func (m *model) reservations(match func(Reservation) bool) (n int) {
	for _, r := range m.reserved {
		if r.From <= m.now.Store && match(r) {
			n++
		}
	}
	return n
}

// free counts the workers that no due run needs.
func (m *model) free() int {
	if m.now.Store < m.conditions.ClaimsFrom {
		return 0
	}
	return m.workers - count(m.runs, func(run *job) bool { return run.need != Receiver && run.due <= m.now.Store })
}

// dueJobs counts the matching jobs that wait and are due.
func (m *model) dueJobs(match func(*job) bool) int {
	return count(m.jobs, func(j *job) bool { return j.due <= m.now.Store && match(j) && m.waiting[j] })
}

func needsWorker(j *job) bool { return j.need != Receiver && j.need != Nothing }

// round runs one round of the event loop, and compares the result with the model.
func (m *model) round() {
	for owner := range m.plan.Expire {
		r, ok := m.reserved[owner.(*job)]
		m.require(ok && r.Until <= m.now.Store, "reservation %+v has expired early", r)
		delete(m.reserved, owner.(*job))
	}
	m.plan.Prepare(m.conditions)
	for acted := true; acted; {
		acted = false
		if m.rand.IntN(2) == 0 { // otherwise, the tasks are slow to load
			m.serveLanes()
		}
		m.fill(func(action Action, j *job) {
			acted = true
			m.trace = append(m.trace, fmt.Sprint(m.now.Store-start.Store, action.Kind, " ", j.name, " ", action.Budget))
			m.checkAction(action, j)
			m.forget(j)
		})
	}

	for _, r := range m.reserved {
		m.require(r.Until > m.now.Store, "a reservation has outlived its deadline")
	}
	for _, at := range m.timers {
		m.require(at > m.now.Store || m.conditions.CPUBound && at > m.now.Store-50*ms, "a timer has not rung")
	}
	l := &m.plan.workers
	got := [...]int{m.plan.Load().Free, l.forJobs, l.forSlots, l.byReason[ForSlot]}
	want := [...]int{m.free(), m.reservations(ofJob), m.reservations(forGroup), m.reservations(inFullGroup)}
	m.require(got == want, "the ledger has the counts %v, want %v", got, want)
	unused := m.free() - min(m.reservations(forGroup), m.quarter()) - len(m.loaded)
	m.require(unused <= 0 || m.dueJobs(func(j *job) bool { return j.need <= WorkerForSlot }) == 0, "a due job waits beside a free worker")
}

func (m *model) checkAction(action Action, j *job) {
	switch action.Kind {
	case Write:
		at, ok := m.timers[j]
		m.require(ok && at <= m.now.Store+50*ms, "the timer has rung early")
	case PreemptTask:
		m.require(m.now.Mono-j.loadedAt >= 50*time.Millisecond, "the task is preempted early")
	case ClaimTask:
		m.require(m.free() > 0, "the task has no worker")
		if m.dueJobs(needsWorker) == 0 {
			m.require(m.free() > m.reservations(ofJob), "the task takes a reserved worker")
		} else {
			m.require(m.plan.inBurst(), "the task passes a due job")
			m.require(m.free() > m.plan.keptForSlots(), "the task takes a worker that waits for a group")
		}
	case Claim:
		m.require(m.waiting[j] && m.now.Store >= m.conditions.ClaimsFrom, "the job does not wait, or claims are suspended")
		m.require(j.due <= m.now.Store || j.need == EarlyAllowance && j.due <= m.now.Store+500*ms, "the claim is too early")
		m.checkClaim(action, j)
	}
}

func (m *model) checkClaim(action Action, j *job) {
	switch j.need {
	case WorkerForSlot:
		m.require(action.Budget == 1 && m.free() > 0, "the job with a slot has no worker")
		m.require(m.dueJobs(func(o *job) bool { return o.need == WorkerForSlot && o.due < j.due }) == 0, "the job passes an older one with a slot")
	case Worker:
		limit := m.free() - min(m.reservations(forGroup), m.quarter())
		m.require(action.Budget > 0 && action.Budget <= limit, "the budget is %d, but %d workers are free", action.Budget, limit)
		rotates := m.dueJobs(func(o *job) bool { return needsWorker(o) && o.due <= m.now.Store-150*ms }) > 0
		ahead := func(o *job) bool {
			return o.need == WorkerForSlot || o.need == Worker && o.due < j.due && (!rotates || o.spec.Queue == j.spec.Queue)
		}
		m.require(m.dueJobs(ahead) == 0, "the job is claimed out of order")
	case Receiver:
		active := count(m.runs, func(run *job) bool { return run.need == Receiver && run.spec.Handler == j.spec.Handler })
		m.require(action.Budget > 0 && active+action.Budget <= m.workers, "the receiver exceeds its allowance")
	}
}

// checkWake lets time pass without any other change, and checks that no action appears before the time to wake.
func (m *model) checkWake() {
	action, wake := m.plan.Next(&Batch{})
	m.require(action.Kind == None && wake > m.now.Store, "Next returns %+v and a time that is %d µs ahead", action, wake-m.now.Store)
	for _, r := range m.reserved {
		m.require(r.From > m.now.Store || wake <= r.Until, "the pod would sleep through the deadline of a reservation")
	}
	if m.rand.IntN(3) != 0 {
		return
	}
	end := min(wake-1, m.now.Store+400*ms)
	for m.now.Store < end {
		m.pass(min(1+m.upTo(50*ms), end-m.now.Store))
		action, _ := m.plan.Next(&Batch{})
		m.require(action.Kind == None, "an action of kind %d exists %d µs before the time to wake", action.Kind, wake-m.now.Store)
	}
}

// checkProgress frees all workers every 10 ms, while new jobs and urgent tasks compete for them. Each job
// that waits at the beginning must be claimed within the bound.
func (m *model) checkProgress() {
	const rivals = 4 // the three queues and the early claims
	deadline := m.now.Store + 600*ms + clock.Micros(2*rivals*len(m.jobs))*10*ms
	old := slices.Clone(m.jobs)
	m.conditions = Conditions{}
	for slices.ContainsFunc(old, func(j *job) bool { return m.waiting[j] }) {
		m.require(m.now.Store < deadline, "a job starves")
		m.pass(10 * ms)
		for len(m.runs) > 0 {
			m.finish(0, 10*time.Millisecond)
		}
		m.jobs = append(m.jobs, newJob("rival"))
		m.wait(m.jobs[len(m.jobs)-1], pick(m, Worker, EarlyAllowance), m.now.Store)
		m.addTask(9)
		m.round()
	}
}
