//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A user is a simulated client that changes jobs while they run.
type user struct {
	w *world
	c *core.Scheduler
	r *rand.Rand

	timing *rand.Rand // source of the choices that Shape.Timing adds; nil without them
}

// newClient returns a scheduler that has its own connection and does not run as a pod.
func (w *world) newClient(name string) *core.Scheduler {
	c, err := core.New(w.connect(name).front, &core.Options{Name: name, SessionTTL: w.TTL})
	if err != nil {
		panic(err)
	}
	return c
}

// putJobs creates the jobs and lets simulated users change them until the faults end.
func (w *world) putJobs(ctx context.Context) {
	c := w.newClient("client")
	p := &user{w: w, c: c, r: w.fork()}
	if w.Timing {
		p.timing = rand.New(rand.NewPCG(w.opts.Seed, timingStream))
	}
	if w.Requests && !w.Weak { // a weak store loses accepted requests
		requester := &user{w: w, c: c, r: w.fork()}
		w.life.Go(func() { requester.request(ctx) })
	}
	if w.Tasks {
		producer := &user{w: w, c: c, r: w.fork()}
		w.life.Go(func() { producer.enqueueTasks(ctx) })
	}
	var probes []core.Job
	for i := range w.Probes {
		probes = append(probes, w.probe(i))
	}
	for p.putCalendar(ctx, false) != nil && w.pause(100*time.Millisecond) {
	}
	p.putWithRetry(ctx, probes...)
	if w.Timing {
		p.putWithRetry(ctx, p.draw(joinJobs()[0]), p.draw(joinJobs()[1]))
	}
	for i := range w.Jobs {
		p.putWithRetry(ctx, p.draw(fmt.Sprintf("j%d", i)))
	}
	for w.UserInterval > 0 && w.faulty() && w.pause(time.Duration(p.r.Int64N(2*int64(w.UserInterval)))) {
		p.act(ctx)
	}
	for w.faulty() && w.pause(100*time.Millisecond) {
	}
	p.putWithRetry(ctx, probes...) // a failover may have lost the probes after acknowledging them
}

// probe returns a job that exists only to measure lateness.
func (w *world) probe(i int) core.Job {
	every := int64(500)
	if w.ProbeEvery > 0 {
		every = w.ProbeEvery.Milliseconds()
	}
	pl := plan{Every: every, Anchor: int64(i)*every/int64(w.Probes) + 1}
	return core.Job{
		ID: fmt.Sprintf("probe%d", i), Handler: "h0", Schedule: pl.schedule(), Labels: map[string]string{"plan": pl.label(), "probe": "yes"},
	}
}

// putWithRetry stores the jobs, retrying until it succeeds or the simulation ends.
func (p *user) putWithRetry(ctx context.Context, j ...core.Job) {
	for p.put(ctx, j) != nil && p.w.pause(100*time.Millisecond) {
	}
}

// put makes one attempt to store the jobs, limited by clientTimeout.
func (p *user) put(ctx context.Context, j []core.Job) error {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	return p.c.Put(ctx, j...)
}

// draw returns a random job definition.
func (p *user) draw(id string) core.Job {
	r := p.r
	ms := func(n int) time.Duration { return time.Duration(r.IntN(n)) * time.Millisecond }
	pl := drawPlan(r, time.Now(), p.w.MinPeriod)
	j := core.Job{
		ID: id, Handler: fmt.Sprintf("h%d", r.IntN(handlers)), Schedule: pl.schedule(), Labels: map[string]string{"plan": pl.label()},
		Overlap: core.Overlap(r.IntN(4)), Recover: core.Recover(r.IntN(3)), Claim: core.Claim(r.IntN(3)), Disconnect: core.Disconnect(r.IntN(2)),
		Misfire:  core.Misfire{Mode: core.MisfireMode(r.IntN(3)), After: []time.Duration{200 * time.Millisecond, 2 * time.Second, 0}[r.IntN(3)], Limit: 1 + r.IntN(20)},
		Priority: r.IntN(5) - 2, Keep: core.MaxSlots,
	}
	if q := r.IntN(p.w.Queues); q > 0 {
		j.Queue = fmt.Sprintf("q%d", q)
	}
	if r.IntN(2) == 0 {
		j.Retry = core.Retry{Max: r.IntN(4), Delay: 1 + ms(800), Cap: 3 * time.Second}
	}
	if r.IntN(3) == 0 {
		j.Timeout = 10*time.Millisecond + ms(2000)
	}
	if r.IntN(4) == 0 {
		j.Jitter = ms(1500)
	}
	if r.IntN(6) == 0 {
		j.NotBefore = time.Now().Add(ms(4000)).Truncate(time.Millisecond)
	}
	if r.IntN(6) == 0 {
		j.NotAfter = time.Now().Add(5*time.Second + ms(30000)).Truncate(time.Millisecond)
	}
	if r.IntN(4) == 0 {
		j.Group, j.GroupLimit = "g", 1+r.IntN(2)
	}
	if r.IntN(4) == 0 {
		if other := fmt.Sprintf("j%d", r.IntN(p.w.Jobs)); other > id { // avoid cycles, which would dominate the workload
			j.OnSuccess, j.OnEnd = []string{other}, []string{other, "missing"}
		}
	}
	if r.IntN(8) == 0 {
		j.MaxRuns = 1 + r.IntN(40)
	}
	if pl.At == 0 && r.IntN(6) == 0 {
		j.DaysOff = []string{calendar}
	}
	if (pl.Every == 0 || pl.Every >= time.Second.Milliseconds()) && r.IntN(5) == 0 {
		j.EveryPod, j.Handler, j.Group, j.GroupLimit, j.Recover = "all", "h0", "", 0, core.RecoverAbandon
		j.Overlap = min(j.Overlap, core.OverlapAllow)
	}
	if p.w.Tasks && j.EveryPod == "" && r.IntN(2) == 0 {
		j.Group, j.GroupLimit, j.GroupRate = rateGroup, 0, p.w.groupRate()
	}
	if p.timing != nil {
		p.drawTiming(&j, &pl)
	}
	return j
}

// calendar is the name of the calendar that jobs refer to. It excludes either no dates or all UTC
// dates of the simulation.
const calendar = "holidays"

func (p *user) putCalendar(ctx context.Context, off bool) error { //nolint:revive // the flag selects one of two calendars
	c := core.Calendar{Name: calendar}
	if off {
		today := core.DayOf(time.Now().UTC().Date())
		c.Days = []core.DayOff{{Day: today - 1, Last: today + 1}}
		if p.timing != nil && p.timing.IntN(2) == 0 {
			c.Days[0].Day = today // the simulation begins at midnight UTC, so zones behind UTC still fire
		}
	}
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	_, err := p.c.PutCalendar(ctx, c)
	return err
}

// clientTimeout is how long a simulated user waits for an operation.
const clientTimeout = 8 * time.Second

// act performs a random operation on a random job. It fails the simulation if the operation returns
// an unexpected error.
func (p *user) act(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	id := fmt.Sprintf("j%d", p.r.IntN(p.w.Jobs))
	if p.timing != nil && p.timing.IntN(8) == 0 {
		id = joinJobs()[p.timing.IntN(2)]
	}
	verb, err := p.randomOperation(ctx, id)
	p.w.count.userOps.Add(1)
	p.w.note(id, "a user tries to %s %s: %v", verb, id, err)
	for _, known := range []error{nil, core.ErrNotFound, core.ErrInvalid, core.ErrExists, context.DeadlineExceeded, context.Canceled, core.ErrEpoch, errRefused, errReset, core.ErrUncertain} {
		if errors.Is(err, known) {
			return
		}
	}
	p.w.fail("act", id, "%s %s: %v", verb, id, err)
}

func (p *user) randomOperation(ctx context.Context, id string) (string, error) {
	r := p.r
	switch n := r.IntN(21); {
	case n < 4:
		return "put", p.c.Put(ctx, p.draw(id))
	case n < 6:
		j := p.draw(id)
		return "edit the policies of", p.c.Edit(ctx, id, func(old *core.Job) error {
			old.Overlap, old.Recover, old.Retry, old.Timeout, old.Queue = j.Overlap, j.Recover, j.Retry, j.Timeout, j.Queue
			return nil
		})
	case n < 8:
		return "pause", p.c.Pause(ctx, id, "because", time.Time{})
	case n < 9:
		return "pause for a while", p.c.Pause(ctx, id, "because", time.Now().Add(time.Duration(200+r.IntN(4000))*time.Millisecond))
	case n < 10:
		return p.skip(ctx, id)
	case n < 13:
		return "resume", p.c.Resume(ctx, id)
	case n < 14:
		return "delete", p.c.Delete(ctx, id)
	case n < 15:
		err := p.c.Delete(ctx, id)
		if err == nil {
			err = p.c.Create(ctx, p.draw(id))
		}
		return "delete and create", err
	case n < 17:
		_, err := p.c.RunNow(ctx, id)
		return "run", err
	case n < 18:
		from := time.Now().Add(-time.Duration(r.IntN(20)) * time.Second)
		_, err := p.c.Backfill(ctx, id, from, from.Add(time.Duration(r.IntN(2000)+1)*time.Millisecond))
		return "backfill", err
	case n < 19:
		return "change the calendar of", p.putCalendar(ctx, r.IntN(3) == 0)
	}
	t, ok := p.w.check.anyRun(id)
	if !ok {
		return "cancel nothing of", nil
	}
	return "cancel a run of", p.c.Cancel(ctx, t, "not wanted")
}

func (p *user) skip(ctx context.Context, id string) (string, error) {
	if p.r.IntN(3) == 0 {
		_, err := p.c.Unskip(ctx, id)
		return "unskip", err
	}
	var until time.Time
	if p.r.IntN(2) == 0 {
		until = time.Now().Add(time.Duration(p.r.IntN(20000)) * time.Millisecond)
	}
	_, err := p.c.Skip(ctx, id, "because", until)
	return "skip the next fire time of", err
}

// lockLoop repeatedly acquires and releases a lock that all pods compete for.
func (p *pod) lockLoop(ctx context.Context) {
	r := p.w.fork()
	for p.w.pause(time.Duration(r.IntN(3000))*time.Millisecond) && ctx.Err() == nil && p.alive() {
		l, err := p.sched.TryLock(ctx, "bell")
		p.wait()
		if err != nil {
			continue
		}
		p.w.count.locks.Add(1)
		h := p.w.check.locked(p, l)
		select {
		case <-time.After(time.Duration(r.IntN(1500)) * time.Millisecond):
		case <-l.Context().Done():
		case <-p.dead:
		}
		p.wait()
		p.w.check.unlocks(h)
		_ = l.Unlock(ctx)
	}
}
