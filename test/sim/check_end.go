//go:build belfrysim

package sim

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// measure starts measuring the lateness of the probe jobs.
func (c *checker) measure() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.late, c.began = nil, map[string]bool{}
	c.since = time.Now().Add(time.Second).Truncate(time.Second)
}

// lates returns the lateness of each probe run since the last call to measure.
func (c *checker) lates() []time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.late)
}

// maxLateness is the highest acceptable p99 lateness after the cluster has recovered.
const maxLateness = 500 * time.Millisecond

// lateness checks that all probe jobs start on time again after the faults have ended (guarantee
// 7).
func (c *checker) lateness() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.late) == 0 {
		c.w.fail("heals", "", "no probe has started since the faults ended")
		return
	}
	if p99 := percentile.Of(c.late, 99); p99 > maxLateness {
		c.w.fail("heals", "", "probes are %v late (median %v)", p99, percentile.Of(c.late, 50))
	}
	until := time.Now().Add(-time.Second)
	for _, id := range slices.Sorted(maps.Keys(c.watched)) {
		j := c.watched[id]
		if j.job.Labels["probe"] == "" {
			continue
		}
		for _, ms := range j.plan.fires(&j.job, c.since, until) {
			t := core.Trigger{Job: id, Fire: time.UnixMilli(ms).UTC()}
			if !c.began[t.String()] {
				c.w.fail("heals", id, "%s has not started although the faults ended long ago", t)
			}
		}
	}
}

// jobs returns the sorted IDs of the jobs that exist, without the tasks.
func (c *checker) jobs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []string
	for id, j := range c.watched {
		if j.version != 0 && j.state.Mode != "deleted" && !j.job.IsTask() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// stuckAfter returns how long a run may remain unchanged at the end of a simulation.
func (w *world) stuckAfter() time.Duration { return 2*w.TTL + 10*time.Second }

// awaitBacklogs waits until no job has more than one run, because runs that wait for one another's
// retries are slow but not stuck. It stops early if any such job records no outcome for stuckAfter,
// so that nothingLeft examines that job. It returns false if a check failed during the wait.
func (w *world) awaitBacklogs() bool {
	const rounds = 100 // a job that still has a backlog then is reported as stuck
	for range rounds {
		backlogs := w.states()
		maps.DeleteFunc(backlogs, func(_ string, st core.SimState) bool { return len(st.Runs) < 2 })
		if len(backlogs) == 0 {
			break
		}
		if !w.pause(w.stuckAfter()) {
			return false
		}
		now := w.states()
		for id := range backlogs {
			if now[id].Seq == backlogs[id].Seq {
				return true
			}
		}
	}
	return true
}

// nothingLeft checks that no run is stuck, whether running or waiting (guarantee 4).
func (c *checker) nothingLeft() {
	states := c.w.states()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(states)) {
		j := c.watch(id)
		if st := states[id]; len(st.Waiting) > 0 && len(st.Runs) == 0 {
			c.w.fail("stuck", id, "the sessions %v still wait for their runs", st.Waiting)
		}
		if n := len(states[id].Outbox); n > 0 && c.w.Timing && len(states[id].Runs) == 0 && joinsIdle(states) {
			c.w.fail("stuck", id, "%d outcomes have not reached the downstream jobs", n)
		}
		for _, r := range states[id].Runs {
			since := j.queued[attempt{r.Fire.UnixMicro(), r.Attempt}]
			if time.Since(since) > c.w.stuckAfter() {
				c.w.fail("stuck", id, "%v attempt %d (claim %q, due %v) has not changed for %v; queue %q, handler %q", r.Fire, r.Attempt, r.Claim, r.Due, time.Since(since), j.job.Queue, j.job.Handler)
			}
		}
	}
}

// states returns the decoded state of every job, by ID.
func (s *server) states() map[string]core.SimState {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string]core.SimState{}
	for _, r := range s.scan("job/", "", time.Now(), nil) {
		out[strings.TrimPrefix(r.Key, "job/")] = decode(r.State)
	}
	return out
}

// anyRun returns a live trigger of a job.
func (c *checker) anyRun(id string) (core.Trigger, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	j := c.watched[id]
	if j == nil || len(j.state.Runs) == 0 {
		return core.Trigger{}, false
	}
	return core.Trigger{Job: id, Fire: j.state.Runs[0].Fire}, true
}
