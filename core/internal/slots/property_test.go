package slots

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

var seeds = flag.Uint64("seeds", 40, "number of seeds for TestProperties")

const (
	faultsEnd = 5 * time.Second // no fault or request begins after this time
	deadline  = 2 * time.Minute // by which the pods must be at rest
)

var (
	groupNames  = []string{"serial", "wide", "rated"}
	groupLimits = map[string]semaphore.OwnLimits{
		"serial": {Limit: 1},
		"wide":   {Limit: 3},
		"rated":  {Limit: 2, Rate: jobtype.Rate{Starts: 2, Per: time.Second}},
	}
	queueLimit = jobtype.Rate{Starts: 5, Per: time.Second}
)

// TestProperties runs three pods against a faulty store. A pod wakes only for its own events, for a
// notification, and when Wait says so. To replay a failure, run the subtest that names its seed.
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

// A simulation is a discrete-event model of a cluster.
type simulation struct {
	world

	seed   uint64
	rand   *rand.Rand
	events []event // in the order of their times
	pods   []*simPod
	runs   []*simRun // those that are not over
	starts map[string][]clock.Micros
	stored map[string]semaphore.State // the decoded records, by group
	trace  []string
}

type event struct {
	at time.Duration
	do func()
}

type simPod struct {
	*testPod

	rounds   int      // a timer is void after the next round
	sessions []string // all so far
	writing  map[string]bool
}

type simRun struct {
	*testRun

	pod     *simPod
	group   string
	label   lane.Label
	due     clock.Micros
	claimed bool
}

func simulate(t *testing.T, seed uint64) (trace []string) {
	t.Helper()
	s := &simulation{world: newWorld(t), seed: seed, rand: rand.New(rand.NewPCG(seed, 0))}
	s.starts, s.stored = map[string][]clock.Micros{}, map[string]semaphore.State{}
	for _, name := range []string{"p", "q", "r"} {
		p := &simPod{testPod: newPod(name, s.rand.Uint64(), func(string, *Request) bool { return s.oneIn(2) }), writing: map[string]bool{}}
		p.sessions = []string{p.session}
		p.table.SetRate(testQueue, semaphore.Override{Rate: queueLimit})
		s.pods = append(s.pods, p)
	}
	for i := range 50 {
		p := pick(s, s.pods...)
		s.wake(p, s.upTo(faultsEnd), func() { s.operate(p, fmt.Sprint("run", i)) })
	}

	for n := 0; len(s.events) > 0; n++ {
		next := s.events[0]
		s.events = s.events[1:]
		s.elapsed = next.at
		next.do()
		s.require(n < 100_000, "the pods never sleep")
		s.checkSlots()
	}
	s.checkEnd()
	return s.trace
}

func pick[T any](s *simulation, choices ...T) T { return choices[s.rand.IntN(len(choices))] }

func (s *simulation) oneIn(n int) bool { return s.rand.IntN(n) == 0 }
func (s *simulation) fault() bool      { return s.elapsed < faultsEnd && s.oneIn(12) }

func (s *simulation) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.rand.Int64N(int64(limit))).Truncate(time.Microsecond)
}

func (s *simulation) logf(format string, args ...any) {
	s.trace = append(s.trace, fmt.Sprint(s.elapsed, " ")+fmt.Sprintf(format, args...))
}

func (s *simulation) require(ok bool, format string, args ...any) {
	if !ok {
		s.t.Helper()
		for _, line := range s.trace[max(0, len(s.trace)-30):] {
			s.t.Log(line)
		}
		s.t.Fatalf("seed %d, at %v: %s", s.seed, s.elapsed, fmt.Sprintf(format, args...))
	}
}

func (s *simulation) after(delay time.Duration, do func()) {
	at, i := s.elapsed+delay, len(s.events)
	for i > 0 && s.events[i-1].at > at {
		i--
	}
	s.events = slices.Insert(s.events, i, event{at, do})
}

// wake schedules an event of a pod, followed by a round of its event loop.
func (s *simulation) wake(p *simPod, delay time.Duration, do func()) {
	s.after(delay, func() { s.round(p, do) })
}

func (s *simulation) round(p *simPod, do func()) {
	s.require(s.elapsed < deadline, "pod %s is still busy, and %d runs are left", p.name, len(s.runs))
	p.table.Advance(s.now())
	do()
	for answer := range p.table.Answers {
		s.handleAnswer(answer)
	}
	for p.backlog > 0 && p.permits.Held > 0 && p.takeTurn(&testRun{startedAt: s.now().Store}) {
		s.noteStart(testQueue, queueLimit)
	}
	for _, b := range p.table.Sync(p.conditions) {
		s.send(p, b)
	}

	p.rounds++
	if round, wait := p.rounds, p.table.Wait(); wait < deadline {
		s.after(max(0, wait), func() {
			if p.rounds == round {
				s.round(p, func() {})
			}
		})
	}
}

// operate applies one random operation to a pod.
func (s *simulation) operate(p *simPod, name string) {
	switch n := s.rand.IntN(100); {
	case n < 75:
		r := &simRun{testRun: newRun(name), pod: p, group: pick(s, groupNames...), due: s.now().Store}
		r.label = lane.Label{Job: s.oneIn(3), Priority: s.rand.IntN(2)}
		for _, fact := range []string{"yields", "shared", "successor"} {
			r.facts[fact] = !r.label.Job && s.oneIn(2)
		}
		s.runs = append(s.runs, r)
		s.ask(r)
		if s.oneIn(6) {
			s.wake(p, s.upTo(pick(s, 20*ms, time.Second)), func() { s.end(r) })
		}
	case n < 87:
		p.backlog += 1 + s.rand.IntN(4)
	case n < 91:
		p.table.Distrust()
	case n < 94:
		p.table.Found(pick(s, groupNames...))
	case p.session != "":
		s.replaceSession(p)
	}
}

// replaceSession gives a pod a new session after a while. If the old sessions expire, the pod stops its runs first.
func (s *simulation) replaceSession(p *simPod) {
	expires := s.oneIn(2)
	s.logf("%s loses its session; expired: %t", p.name, expires)
	p.setSession("")
	for _, r := range slices.Clone(s.runs) {
		if r.pod == p && (r.request.Reserved() || r.claimed && expires) {
			s.end(r)
		}
	}
	for _, session := range p.sessions {
		s.dead[session] = s.dead[session] || expires
	}
	s.wake(p, s.upTo(pick(s, 10*ms, time.Second)), func() {
		p.sessions = append(p.sessions, fmt.Sprint(p.name, len(p.sessions)+1))
		p.setSession(p.sessions[len(p.sessions)-1])
	})
}

func (s *simulation) ask(r *simRun) {
	if r.over {
		return
	}
	s.logf("%s asks for %s in %s", r.pod.name, r.name, r.group)
	if r.request = r.pod.table.Ask(r.request, r.want(r.group, groupLimits[r.group], r.label, r.due)); r.request.Reserved() {
		s.claim(r)
	}
}

func (s *simulation) handleAnswer(answer Answer) {
	i := slices.IndexFunc(s.runs, func(r *simRun) bool { return r.request == answer.Request })
	s.require(i >= 0, "%s gets an answer after it has ended", answer.Job)
	s.logf("%s gets the answer %d", answer.Job, answer.Outcome)
	switch r := s.runs[i]; answer.Outcome {
	case Granted:
		s.claim(r)
	case Expired:
		s.wake(r.pod, s.upTo(100*ms), func() { s.ask(r) })
	}
}

// claim takes a run from its reserved slot to its end. A run that finds no worker leaves the slot to expire.
func (s *simulation) claim(r *simRun) {
	if s.fault() {
		return
	}
	request := r.request
	s.wake(r.pod, s.upTo(30*ms), func() {
		if !request.Reserved() {
			return
		}
		r.claimed = true
		r.pod.table.Started(request, r)
		s.after(s.upTo(pick(s, ms, 200*ms)), func() { // the call of a handler does not wake the pod
			if !r.over {
				r.startedAt = s.now().Store
				s.noteStart(r.group, groupLimits[r.group].Rate)
				s.wake(r.pod, s.upTo(pick(s, 20*ms, 800*ms)), func() { s.end(r) })
			}
		})
	})
}

func (s *simulation) end(r *simRun) {
	s.logf("%s ends", r.name)
	r.over = true
	r.pod.table.Release(r.request)
	s.runs = slices.DeleteFunc(s.runs, func(other *simRun) bool { return other == r })
}

// send performs the writes of a batch concurrently, and returns the result to the pod.
func (s *simulation) send(p *simPod, b *Batch) {
	left, result := len(b.Writes), error(nil)
	for _, w := range b.Writes {
		s.require(!p.writing[w.Key()], "%s has two writes of %s in flight", p.name, w.Key())
		p.writing[w.Key()] = true
		s.attempt(p, w, func(err error) {
			if left--; err != nil {
				result = err
			}
			if left > 0 {
				return
			}
			s.wake(p, s.upTo(10*ms), func() {
				for _, w := range b.Writes {
					delete(p.writing, w.Key())
				}
				p.table.Handle(b, result)
			})
		})
	}
}

// attempt reads a record and writes it, and starts over after a conflict.
func (s *simulation) attempt(p *simPod, w *Write, done func(error)) {
	s.after(s.upTo(10*ms), func() {
		op := s.prepare(w)
		switch lost, timesOut := s.fault(), s.fault(); {
		case lost:
			done(errStore)
		case op == nil:
			done(nil)
		case timesOut: // the write may still be applied
			done(errStore)
			s.after(s.upTo(pick(s, ms, 500*ms)), func() { s.store(p, w, op) })
		default:
			s.after(s.upTo(10*ms), func() {
				if s.store(p, w, op) {
					done(nil)
				} else {
					s.attempt(p, w, done)
				}
			})
		}
	})
}

func (s *simulation) store(p *simPod, w *Write, op *storetype.Op) bool {
	if !s.commit(op) {
		return false
	}
	group := w.Key()[len(keyspace.GroupPrefix):]
	s.stored[group] = s.state(group)
	s.logf("%s writes %s: %s", p.name, group, op.New.State)
	for _, other := range s.pods {
		if op.Announce && !s.fault() {
			s.wake(other, s.upTo(20*ms), func() { other.table.Changed(w.Key()) })
		}
	}
	return true
}

func (s *simulation) noteStart(name string, rate jobtype.Rate) {
	s.logf("a run starts in %s", name)
	now, earlier := s.now().Store, s.starts[name]
	if !rate.IsZero() && len(earlier) >= rate.Starts {
		s.require(now-earlier[len(earlier)-rate.Starts] >= clock.FromDuration(rate.Per), "%s exceeds its rate", name)
	}
	s.starts[name] = append(earlier, now)
}

// checkSlots compares the slots in use with the limits and with the records.
func (s *simulation) checkSlots() {
	for _, group := range groupNames {
		total, state := 0, s.stored[group]
		for _, p := range s.pods {
			used := 0
			for _, r := range s.runs {
				if r.pod == p && (r.claimed || r.request.Reserved()) && r.group == group {
					used++
				}
			}
			if total += used; used > len(state.Member(p.name).Jobs) {
				s.require(false, "%s uses %d slots of %s, but its entry lists fewer", p.name, used, group)
			}
		}
		if total > groupLimits[group].Limit {
			s.require(false, "%s has %d runs", group, total)
		}
	}
}

// checkEnd is called when no pod will wake again, so any leftover is a leak or a missed wake-up.
func (s *simulation) checkEnd() {
	s.require(len(s.runs) == 0, "%d runs wait forever", len(s.runs))
	for _, p := range s.pods {
		s.require(p.backlog+p.permits.Held == 0, "%s has %d tasks and %d permits left", p.name, p.backlog, p.permits.Held)
		s.require(len(p.table.groups)+len(p.table.active) == 0, "the table of %s is not empty", p.name)
	}
	for group, state := range s.stored {
		s.require(len(state.Pods) == 0, "%s still lists %+v", group, state.Pods)
	}
}
