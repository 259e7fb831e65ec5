package step

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

const (
	testTTL     = 10 * clock.Second
	maxTestLead = 500 * clock.Millisecond
	testPods    = 3
)

// A cluster simulates several pods that update one record by compare-and-set, and checks every
// step. It is driven by moves that are encoded as bytes, so a failing sequence can be shrunk and a
// fuzzer can generate sequences.
type cluster struct {
	now     clock.Micros
	sp      *jobdef.Spec
	st      State
	version int
	due     clock.Micros
	epoch   string

	pods     [testPods]testPod
	sessions map[string]Liveness
	held     map[string]map[string]bool // claims held by each session, including dead sessions
	watch    *invariantChecker
	oracle   stepOracle
	adapt    func(*jobdef.Job) // changes each definition before it is put; may be nil
	claims   int
	requests int
	budget   clock.Micros // simulated time left; limits the oracle's work
	trace    []string

	unfinished bool // whether the latest step left events unapplied
}

// A stepOracle checks the steps that a cluster commits.
type stepOracle interface {
	wrote(before, next *State, ef *Effects, events []Event, now clock.Micros, owners func(string) Liveness, held func(string) bool) error
	removed() // the record was removed from the store
}

// A testPod holds a pod's current session and its copy of the record, which may be stale.
type testPod struct {
	session string
	born    int
	skew    clock.Micros
	sp      *jobdef.Spec
	st      State
	version int
}

// newCluster returns a cluster in which at most budget of simulated time can pass.
func newCluster(budget clock.Micros) *cluster {
	c := &cluster{
		now: scriptDay, sessions: map[string]Liveness{}, held: map[string]map[string]bool{}, watch: newInvariantChecker(), epoch: "e1",
		oracle: &oracle{retries: map[clock.Micros]int{}, mode: ModeDeleted}, budget: budget,
	}
	for i := range c.pods {
		c.pods[i].skew = -clock.Micros(i) * 2 * clock.Millisecond
		c.open(i)
	}
	return c
}

// open ends the session of pod i and opens a new one. The old session can still report results for
// its claims.
func (c *cluster) open(i int) {
	p := &c.pods[i]
	if p.session != "" {
		c.sessions[p.session] = Dead
	}
	p.born++
	p.session = fmt.Sprintf("%c%d", 'a'+i, p.born)
	c.sessions[p.session], c.held[p.session] = Alive, map[string]bool{}
}

func (c *cluster) note(format string, list ...any) {
	c.trace = append(c.trace, clockText(c.now)+" "+fmt.Sprintf(format, list...))
}

// refresh updates pod i's copy of the record.
func (c *cluster) refresh(i int) {
	p := &c.pods[i]
	p.sp, p.st, p.version = c.sp, c.st, c.version
}

// podStep steps pod i's copy of the record, and writes the result unless the copy is stale. If
// noSessions is true, the pod knows no session except its own.
func (c *cluster) podStep(i int, events []Event, free int, lead clock.Micros, noSessions bool) error {
	p := &c.pods[i]
	if p.sp == nil || c.sp == nil {
		return nil
	}
	e := c.env(p.session, c.now+p.skew)
	e.Free, e.Lead, e.CanRun = free, lead, true
	if noSessions {
		e.Alive = func(s string) Liveness {
			if s == p.session {
				return Alive
			}
			return Unknown
		}
	}
	return c.step(p, events, e)
}

func (c *cluster) env(self string, now clock.Micros) Env {
	return Env{
		Now: now, TTL: testTTL, Epoch: c.epoch, Self: self,
		Alive:     func(s string) Liveness { return c.sessions[s] },
		Held:      func(claim string) bool { return c.held[self][claim] },
		NextClaim: func() string { c.claims++; return fmt.Sprintf("%s.%d", self, c.claims) },
	}
}

// request applies an event as a client. It repeats the step until the event is fully applied.
func (c *cluster) request(ev Event) error {
	if ev.Job != nil && c.adapt != nil {
		c.adapt(ev.Job)
	}
	c.requests++
	ev.RequestID = fmt.Sprintf("x%d", c.requests)
	for range 10000 {
		p := &testPod{sp: c.sp, st: c.st, version: c.version}
		if err := c.step(p, []Event{ev}, c.env("", c.now-clock.Millisecond)); err != nil {
			return err
		}
		if !c.unfinished {
			return nil
		}
	}
	return errors.New("the request did not complete in 10,000 steps")
}

// step runs one step and commits it by compare-and-set.
func (c *cluster) step(p *testPod, events []Event, e Env) error {
	c.unfinished = false
	granted := map[string]bool{}
	next, ef, err := c.watch.step(p.sp, p.st, events, withHeld(e, granted), granted)
	if err != nil {
		return err
	}
	sp := p.sp
	if ef.Spec != nil {
		sp = ef.Spec
	}
	if ef.NeedsSessions || ef.Err != nil || !ef.Changed && !ef.Remove && ef.Due == c.due || p.version != c.version || sp == nil {
		return nil //nolint:nilerr // a rejected request is not a test failure
	}
	before := c.st
	owners := func(s string) Liveness { return c.sessions[s] }
	held := func(claim string) bool { return c.held[ClaimOwner(claim)][claim] || granted[claim] }
	if err := c.oracle.wrote(&before, &next, &ef, events, e.Now, owners, held); err != nil {
		return err
	}
	if err := c.watch.commit(&next, &ef); err != nil {
		return err
	}
	c.version++
	c.sp, c.st, c.due, c.unfinished = sp, next, ef.Due, len(ef.Remaining) > 0
	c.describe(e.Self, &before, &ef)
	for claim := range granted {
		c.held[e.Self][claim] = true
	}
	for i := range events {
		if events[i].Type != EventClaimRenewed {
			delete(c.held[ClaimOwner(events[i].Claim)], events[i].Claim)
		}
	}
	if ef.Remove {
		c.sp, c.st, c.due = nil, State{}, 0
		c.watch.last = 0
		c.oracle.removed()
	}
	return nil
}

// withHeld returns a copy of e whose Held function also reports the claims in granted.
func withHeld(e Env, granted map[string]bool) Env {
	held := e.Held
	e.Held = func(claim string) bool { return granted[claim] || held(claim) }
	return e
}

func (c *cluster) describe(self string, before *State, ef *Effects) {
	if self == "" {
		self = "client"
	}
	for i := range ef.Ended {
		x := &ef.Ended[i]
		c.note("%s: %s %s to %s, %d, %s", self, x.Kind, clockText(x.Run.Fire), clockText(x.Through), x.Count, x.Reason)
	}
	for i := range ef.Start {
		r := &ef.Start[i]
		c.note("%s: claim %s attempt %d", self, clockText(r.Fire), r.Attempt)
	}
	for i := range c.st.Runs {
		if r := &c.st.Runs[i]; r.Fresh() && before.find(r.Fire) == nil {
			c.note("%s: wait %s", self, clockText(r.Fire))
		}
	}
}

// someRun returns one of the claims held by pod i's current or earlier sessions, selected by n.
func (c *cluster) someRun(i, n int) string {
	var all []string
	for s, claims := range c.held {
		if s[0] != byte('a'+i) {
			continue
		}
		for claim := range claims {
			all = append(all, claim)
		}
	}
	if len(all) == 0 {
		return ""
	}
	slices.Sort(all)
	return all[n%len(all)]
}

// heal pauses or deletes the job, lets all handlers return, and checks that every run eventually
// ends. Only the first pod polls the record, so claims that other live pods have forgotten must be
// recovered by a peer.
func (c *cluster) heal(del bool) error {
	if c.sp == nil {
		return nil
	}
	ev := Event{Type: EventPause, Reason: "healed"}
	if del {
		ev = Event{Type: EventDelete}
	}
	if err := c.request(ev); err != nil {
		return err
	}
	for round := range 5000 {
		if c.sp == nil || len(c.st.Runs) == 0 && len(c.st.Backfills) == 0 {
			return nil
		}
		c.now += clock.Second
		i := round % testPods
		c.refresh(i)
		var events []Event
		for claim := range c.held[c.pods[i].session] {
			events = append(events, Event{Type: EventFinished, Claim: claim, Kind: jobtype.Succeeded, Started: c.now - clock.Second, At: c.now})
		}
		if i > 0 && len(events) == 0 {
			continue
		}
		slices.SortFunc(events, func(a, b Event) int { return strings.Compare(a.Claim, b.Claim) })
		if err := c.podStep(i, events, 100, 0, false); err != nil {
			return err
		}
		if c.due > c.now+testTTL {
			c.now = c.due
		}
	}
	return fmt.Errorf("runs never ended: %+v, backfills %+v", c.st.Runs, c.st.Backfills)
}
