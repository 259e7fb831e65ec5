//go:build belfrysim

package sim

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A checker observes every commit and the start and end of every handler, and verifies them against
// the guarantees. Each check has a name, which appears in the violation that it reports.
type checker struct {
	w *world

	mu        sync.Mutex
	watched   map[string]*jobWatch
	sessions  map[string]*sessionWatch
	holders   map[*holder]struct{}
	lockToken uint64
	tot       Totals
	since     time.Time // start of the lateness measurement; zero before it starts
	late      []time.Duration
	began     map[string]bool // probe triggers that have started during the measurement
	tasks     []*taskWatch
	debounced []*debounceWatch
	metered   []time.Time // starts in the rate-limited group
	lostAt    time.Time   // when the store last lost commits
}

// A jobWatch is the checker's model of one job.
type jobWatch struct {
	id       string
	version  uint64
	spec     string
	job      core.Job
	plan     plan
	state    core.SimState
	token    uint64                     // highest fencing token issued so far
	decided  map[int64]struct{}         // scheduled fire times already decided, in Unix milliseconds
	claims   map[attempt]string         // claim ID of each attempt
	policies map[uint64]core.Job        // job definition at the time of each claim, by token
	lives    map[int64]*interval        // lifetime of each trigger, by fire time in Unix microseconds
	running  map[*activeRun]struct{}    // handlers that are running
	starts   map[attempt]int            // number of handler starts
	good     map[attempt]bool           // whether the handler returned nil on a live pod
	after    map[core.Trigger]time.Time // fire time of the downstream run, by upstream trigger
	queued   map[attempt]time.Time      // when the trigger last changed state

	saves     map[string]*save    // calls of SaveCheckpoint, by value
	progress  map[uint64]progress // progress at the time of each claim, by token
	success   time.Time           // latest fire time whose success was committed
	succeeded map[int64]bool      // fire times whose handlers succeeded, without backfills
	everyPod  bool                // the job has been an every-pod job

	completion completionWatch
	join       joinWatch
}

// An attempt identifies one attempt of a trigger.
type attempt struct {
	fire int64 // Unix microseconds
	n    int
}

// An interval is the lifetime of a trigger.
type interval struct {
	from, to time.Time // to is zero while the trigger is live
}

// An activeRun is a handler that is running.
type activeRun struct {
	pod     *pod
	run     core.Run
	ctx     context.Context //nolint:containedctx // shows whether the handler has been cancelled
	watch   *jobWatch
	ignored bool // the pod was already dead when the handler started

	began  time.Time
	ended  time.Time // zero while the handler runs
	result result    // empty while the handler runs
	cause  error     // why the context had ended when the handler returned
	taken  bool      // the claim of a task was taken over or given up
}

// A sessionWatch is the checker's model of one session.
type sessionWatch struct {
	conn          *conn
	lastHeartbeat time.Time // commit time of the latest heartbeat
	ended         bool
}

// A holder is a pod that holds a lock.
type holder struct {
	pod  *pod
	lock *core.Lock
}

func newChecker(w *world) *checker {
	return &checker{w: w, watched: map[string]*jobWatch{}, sessions: map[string]*sessionWatch{}, holders: map[*holder]struct{}{}, began: map[string]bool{}}
}

func (c *checker) totals() Totals {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tot
}

// commit checks one commit. The caller holds the server's lock.
func (c *checker) commit(ch *change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tot.Commits++
	switch {
	case strings.HasPrefix(ch.key, "job/"):
		c.jobCommit(ch)
	case strings.HasPrefix(ch.key, core.SessionPrefix):
		c.sessionCommit(ch)
	case ch.key == rateKey:
		c.w.note(rateKey, "commit by %s: %s", ch.conn.name, ch.now.State)
	}
}

// watch returns the model of a job, creating it if necessary.
func (c *checker) watch(id string) *jobWatch {
	j := c.watched[id]
	if j == nil {
		j = &jobWatch{
			id: id, decided: map[int64]struct{}{}, claims: map[attempt]string{}, policies: map[uint64]core.Job{}, lives: map[int64]*interval{},
			running: map[*activeRun]struct{}{}, starts: map[attempt]int{}, good: map[attempt]bool{}, after: map[core.Trigger]time.Time{}, queued: map[attempt]time.Time{},
			saves: map[string]*save{}, progress: map[uint64]progress{}, succeeded: map[int64]bool{},
			completion: newCompletionWatch(), join: joinWatch{nominal: map[int64]time.Time{}},
		}
		c.watched[id] = j
	}
	return j
}

// define updates the job's definition if spec has changed.
func (j *jobWatch) define(key string, spec []byte) {
	if string(spec) == j.spec || len(spec) == 0 {
		return
	}
	job, _, err := core.SimJob(&core.Record{Key: key, Spec: spec})
	if err != nil {
		panic(err)
	}
	if job.Labels["plan"] == "" {
		return // the tombstone of a deleted job
	}
	j.spec, j.job, j.plan = string(spec), job, plan{}
	if err := json.Unmarshal([]byte(job.Labels["plan"]), &j.plan); err != nil {
		panic(err)
	}
}

// sessionCommit checks that no session is declared dead before its TTL has passed (guarantee 3).
func (c *checker) sessionCommit(ch *change) {
	id := strings.TrimPrefix(ch.key, core.SessionPrefix)
	s := c.sessions[id]
	if ch.now.Version == 0 {
		return
	}
	var head struct {
		Ended bool `json:"ended"`
	}
	line, _, _ := strings.Cut(string(ch.now.State), "\n")
	if err := json.Unmarshal([]byte(line), &head); err != nil {
		panic(err)
	}
	switch {
	case s == nil:
		c.sessions[id] = &sessionWatch{conn: ch.conn, lastHeartbeat: time.Now(), ended: head.Ended}
		return
	case !head.Ended:
		s.lastHeartbeat = time.Now()
		return
	case ch.conn == s.conn, s.ended:
		s.ended = true
		return
	}
	s.ended = true
	c.w.note("", "%s ends the session %s of %s, silent for %v", ch.conn.name, id, s.conn.name, time.Since(s.lastHeartbeat))
	if c.w.Weak {
		return
	}
	if silent := time.Since(s.lastHeartbeat); silent < c.w.TTL {
		c.w.fail("expired early", "", "session %s of %s was ended after %v of silence, its TTL is %v", id, s.conn.name, silent, c.w.TTL)
	}
	for _, j := range c.watched {
		for x := range j.running {
			if x.run.Session == id && x.stops() && x.mayAct() {
				c.w.fail("trust", j.id, "session %s of %s is dead, but the context of its handler of %s has not ended", id, x.pod.name, x.run.Trigger)
			}
		}
	}
}

// stops reports whether the run must stop before another pod can take it over.
func (x *activeRun) stops() bool {
	return x.watch.policies[x.run.Token].Disconnect == core.DisconnectStop
}

// claimed reports whether the job's record still contains the run's claim.
func (x *activeRun) claimed() bool {
	return slices.ContainsFunc(x.watch.state.Runs, func(r core.SimRun) bool { return r.Claim != "" && r.Token == x.run.Token })
}

// mayAct reports whether the handler's context is still live on a responsive pod.
func (x *activeRun) mayAct() bool { return x.pod.responsive() && x.ctx.Err() == nil }

// responsive returns false if the pod is dead, frozen, or was resumed too recently to have noticed
// a lost session.
func (p *pod) responsive() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.killed && p.frozen == nil && time.Since(p.thawed) > 1100*time.Millisecond
}

// started records and checks the start of a handler.
func (c *checker) started(ctx context.Context, p *pod, run *core.Run) *activeRun {
	now := c.w.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	j := c.watch(run.Job)
	x := &activeRun{pod: p, run: *run, ctx: ctx, watch: j, began: time.Now()}
	if x.ignored = !p.alive(); x.ignored {
		return x
	}
	c.tot.Starts++
	c.w.note(run.Job, "%s starts %s attempt %d token %d session %s", p.name, run.Trigger, run.Attempt, run.Token, run.Session)
	c.checkStart(x, now)
	c.checkTaskStart(x)
	c.checkDebouncedStart(x)
	c.checkRate(x)
	c.checkInterval(x)
	c.countTiming(x)
	c.w.ledger.started(run)
	j.running[x] = struct{}{}
	if !c.since.IsZero() && run.Labels["probe"] != "" && !run.Fire.Before(c.since) {
		c.late = append(c.late, now.Sub(run.Fire))
		c.began[run.String()] = true
	}
	return x
}

func (c *checker) checkStart(x *activeRun, now time.Time) {
	run, j, w := &x.run, x.watch, c.w
	if now.Before(run.Fire.Add(-w.skewBound())) {
		w.fail("early", j.id, "%s started at %v by the store's clock, %v early", run.Trigger, now, run.Fire.Sub(now))
	}
	a := attempt{run.Fire.UnixMicro(), run.Attempt}
	j.starts[a]++
	if w.Weak {
		return
	}
	if j.starts[a] > 1 {
		w.fail("started twice", j.id, "%s attempt %d", run.Trigger, run.Attempt)
	}
	if s := c.sessions[run.Session]; s != nil && s.ended {
		w.fail("dead session", j.id, "%s starts %s under the session %s, which has ended", x.pod.name, run.Trigger, run.Session)
	}
	if !slices.ContainsFunc(j.state.Runs, func(r core.SimRun) bool { return r.Token == run.Token && r.Owner == run.Session }) {
		w.fail("no claim", j.id, "%s starts %s attempt %d, but token %d is not in the record", x.pod.name, run.Trigger, run.Attempt, run.Token)
	}
	c.checkGroup(x)
	c.checkFollows(x)
	c.checkProgressSeen(x)
	if j.policies[run.Token].Overlap == core.OverlapAllow || j.job.Overlap == core.OverlapAllow {
		return // overlap is allowed by the claimed or the current definition
	}
	for o := range j.running {
		if x.definition().EveryPod != "" && o.run.Session != x.run.Session {
			continue // the runs of an every-pod job are independent of each other
		}
		if o.mayAct() && (o.stops() || o.claimed()) {
			w.fail("two at once", j.id, "%s starts %s while the handler of %s attempt %d still runs on %s", x.pod.name, run.Trigger, o.run.Trigger, o.run.Attempt, o.pod.name)
		}
	}
}

// skewBound returns the maximum difference between the clocks that serve as the store's time. These
// are the servers' clocks, or the pods' clocks if the store has none.
func (w *world) skewBound() time.Duration {
	switch {
	case w.raft != nil:
		return 2 * w.Offset
	case w.NoClock:
		return w.aheadBound()
	}
	if slices.Contains(w.Nemesis, "moved") || w.Weak {
		return 2 * maxOffset
	}
	return 0
}

// ended records and checks the end of a handler.
func (c *checker) ended(x *activeRun, r result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(x.watch.running, x)
	if x.ignored || !x.pod.alive() {
		return
	}
	c.checkClaimRenewed(x)
	x.watch.good[attempt{x.run.Fire.UnixMicro(), x.run.Attempt}] = r == resultSucceeded
	x.result, x.cause = r, context.Cause(x.ctx)
	x.ended = time.Now()
	if r == resultSucceeded {
		x.watch.join.nominal[x.run.Fire.UnixMicro()] = joinTime(&x.run)
	}
	switch {
	case r == resultSnoozed:
		c.tot.Snoozes++
	case r == resultSucceeded && x.run.Cause != core.CauseBackfill:
		x.watch.succeeded[x.run.Fire.UnixMicro()] = true
	}
	c.w.note(x.run.Job, "%s: the handler of %s attempt %d returns %q, its context: %v", x.pod.name, x.run.Trigger, x.run.Attempt, r, x.cause)
}

// locked checks that a pod acquired the lock exclusively and with a higher token (guarantee 3).
func (c *checker) locked(p *pod, l *core.Lock) *holder {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &holder{p, l}
	if !h.mayAct() {
		return h
	}
	c.w.note("", "%s has the lock, token %d", p.name, l.Token())
	if l.Token() <= c.lockToken {
		c.w.fail("lock token", "", "%s has the lock under token %d after %d", p.name, l.Token(), c.lockToken)
	}
	c.lockToken = l.Token()
	for o := range c.holders {
		if o.mayAct() && !c.w.Weak {
			c.w.fail("lock", "", "%s takes the lock that %s holds", p.name, o.pod.name)
		}
	}
	c.holders[h] = struct{}{}
	return h
}

func (h *holder) mayAct() bool { return h.pod.responsive() && h.lock.Context().Err() == nil }

func (c *checker) unlocks(h *holder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.holders, h)
}

// checkClaimRenewed checks that a handler with the DisconnectStop policy did not keep running after
// its claim expired (rule R8). Another pod may have taken over an expired claim.
func (c *checker) checkClaimRenewed(x *activeRun) {
	i := slices.IndexFunc(x.watch.state.Runs, func(r core.SimRun) bool { return r.Token == x.run.Token })
	if i < 0 || c.w.Weak || !x.stops() || !x.mayAct() {
		return
	}
	if due := x.watch.state.Runs[i].Due; time.Since(due) > c.w.TTL+c.w.tolerance() {
		c.w.fail("claim expired", x.watch.id, "the handler of %s kept running although its claim expired at %v", x.run.Trigger, due)
	}
}
