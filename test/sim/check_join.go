//go:build belfrysim

package sim

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A joinWatch holds what the checks of joins know about a job (rule R45).
type joinWatch struct {
	spent   map[string]int      // by job: how many of the successes in unused were used, although it is unknown which
	nominal map[int64]time.Time // nominal times of the job's successful handlers, by fire time in Unix microseconds

	unused    []upstreamSuccess // in the order in which the upstream jobs committed them
	newest    time.Time         // latest nominal time of any upstream success
	defined   time.Time         // when the definition last changed
	committed time.Time         // when the record last changed
}

// An upstreamSuccess is a handler's success that is on its way to a join, or has arrived there.
type upstreamSuccess struct {
	job       string
	entry     int64 // ID in the upstream job's outbox
	nominal   time.Time
	committed time.Time
	backfill  bool
	delivered bool // the entry has left the outbox
	owed      bool // nothing has happened that would allow the join to ignore the success
}

// joinTime returns the time for which a join counts the success of run. A backfill of the future
// counts for its own fire time.
func joinTime(run *core.Run) time.Time {
	if run.Nominal.IsZero() || run.Nominal.After(run.Fire) {
		return run.Fire
	}
	return run.Nominal
}

// checkJoins checks a commit of a join or of one of its upstream jobs.
func (s *transition) checkJoins() {
	for _, id := range joinJobs() {
		if id == s.j.id {
			s.checkJoinedRuns()
		} else if len(s.old.Outbox)+len(s.new.Outbox) > 0 {
			join := s.c.watch(id)
			s.trackDeliveries(join)
			s.c.checkJoinNotStalled(join)
		}
	}
}

// trackDeliveries records the successes that the commit sends to a join, or knows to be delivered.
func (s *transition) trackDeliveries(to *jobWatch) {
	watch := &to.join
	pending := func(outbox []core.SimOutboxEntry, id int64) bool {
		return slices.ContainsFunc(outbox, func(e core.SimOutboxEntry) bool { return e.ID == id && slices.Contains(e.To, to.id) })
	}
	for _, e := range s.new.Outbox {
		nominal, succeeded := s.j.join.nominal[e.Fire.UnixMicro()]
		if !succeeded || !slices.Contains(e.To, to.id) || pending(s.old.Outbox, e.ID) {
			continue
		}
		visible := time.Since(watch.defined) > 2*staleness // a stale read may not find a new job
		whole := e.AllPods || !s.j.everyPod
		owed := visible && e.Kind == core.Succeeded && whole
		watch.unused = append(watch.unused, upstreamSuccess{job: s.j.id, entry: e.ID, nominal: nominal, committed: time.Now(), owed: owed, backfill: e.Backfill})
		watch.newest = explain.Later(watch.newest, nominal)
	}
	for i := range watch.unused {
		if u := &watch.unused[i]; u.job == s.j.id && !pending(s.new.Outbox, u.entry) {
			u.delivered = true
		}
	}
}

// checkJoinNotStalled checks that a join does not keep waiting when it has received a success of
// every required job since its last run.
func (c *checker) checkJoinNotStalled(j *jobWatch) {
	if len(j.job.Requires) == 0 || j.version == 0 || j.state.Mode != "enabled" || !j.join.committed.After(c.lostAt) {
		return
	}
	for _, job := range j.job.Requires {
		if !slices.ContainsFunc(j.join.unused, func(u upstreamSuccess) bool {
			return u.job == job && u.owed && u.delivered && u.committed.After(c.lostAt) && u.within(&j.job, j.join.newest)
		}) {
			return
		}
	}
	c.w.fail("join stalled", j.id, "each of %v has succeeded since the last run, but no run was queued", j.job.Requires)
}

// within reports whether the time window of a join allows u in a run for the given nominal time.
func (u *upstreamSuccess) within(join *core.Job, nominal time.Time) bool {
	return !u.nominal.After(nominal) && (join.RequiresWithin == 0 || nominal.Sub(u.nominal) <= join.RequiresWithin)
}

// checkJoinedRuns checks that each new run of a join has an unused success of every required job.
func (s *transition) checkJoinedRuns() {
	watch := &s.j.join
	watch.committed = time.Now()
	if !s.known || s.rolledBack || s.new.Rev != s.old.Rev || s.old.Mode == "deleted" {
		watch.defined = time.Now()
		watch.release()
	}
	if s.old.Mode == "paused" || s.new.Mode == "paused" { // a joined run is skipped
		watch.release()
	}
	for i := range s.new.Runs {
		r := &s.new.Runs[i]
		podCopy := r.Fire.UnixMicro()%500 != 0
		if r.Cause != core.CauseManual || podCopy || find(s.old.Runs, r.Fire) != nil {
			continue
		}
		joined := slices.Contains(s.j.job.Requires, r.After)
		singly := joined && slices.ContainsFunc(watch.unused, func(u upstreamSuccess) bool {
			return u.backfill && s.j.job.RequiresWithin > 0 && u.within(&s.j.job, r.Nominal)
		})
		if joined {
			for _, job := range s.j.job.Requires {
				s.useSuccess(job, r, singly)
			}
		}
		watch.release()
		if !s.c.w.Weak && !singly {
			watch.unused = slices.DeleteFunc(watch.unused, func(u upstreamSuccess) bool {
				otherRound := joined && !u.within(&s.j.job, r.Nominal)
				dropped := u.delivered && !otherRound && (joined || !u.backfill)
				if dropped && watch.spent[u.job] > 0 {
					watch.spent[u.job]--
				}
				return dropped
			})
		}
	}
}

// useSuccess uses up the first success of a required job that fits the run r. The join may have
// taken a later one, but deliveries keep their order, so it cannot take this one afterwards.
// A backfilled round pairs singly and keeps the others, so its success is known only if just one fits.
func (s *transition) useSuccess(job string, r *core.SimRun, singly bool) {
	watch := &s.j.join
	fits := func(u upstreamSuccess) bool { return u.job == job && u.within(&s.j.job, r.Nominal) }
	i := slices.IndexFunc(watch.unused, fits)
	ofJob := slices.DeleteFunc(slices.Clone(watch.unused), func(u upstreamSuccess) bool { return u.job != job })
	switch {
	case i < 0 || len(ofJob) <= watch.spent[job]:
		s.fail("join", "the run of %s for %s has no unused success of %s; the window is %v", stamp(r.Fire), stamp(r.Nominal), job, s.j.job.RequiresWithin)
	case s.c.w.Weak: // a rollback brings used successes back
	case singly && slices.ContainsFunc(watch.unused[i+1:], fits):
		if watch.spent == nil {
			watch.spent = map[string]int{}
		}
		watch.spent[job]++
	default:
		watch.unused = slices.Delete(watch.unused, i, i+1)
	}
}

// joinsIdle reports whether no join has a run, so that each has room for deliveries.
func joinsIdle(states map[string]core.SimState) bool {
	return !slices.ContainsFunc(joinJobs(), func(id string) bool { return len(states[id].Runs) > 0 })
}

// release stops expecting a run for the successes so far.
func (watch *joinWatch) release() {
	for i := range watch.unused {
		watch.unused[i].owed = false
	}
}
