//go:build belfrysim

package sim

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// checkClaims checks that each attempt is claimed only once and that fencing tokens increase
// (guarantees 1 and 3).
func (s *transition) checkClaims() {
	before := s.j.token
	for i := range s.new.Runs {
		r := &s.new.Runs[i]
		a := attempt{r.Fire.UnixMicro(), r.Attempt}
		old := find(s.old.Runs, r.Fire)
		if old == nil {
			s.begin(r)
		}
		if old == nil || old.Claim != r.Claim || old.Attempt != r.Attempt {
			s.j.queued[a] = time.Now()
		}
		if r.Claim == "" && old != nil && old.Claim != "" && old.Attempt == r.Attempt {
			s.checkGivenBack(a, r)
		}
		if r.Claim == "" || old != nil && old.Claim == r.Claim {
			continue
		}
		if old != nil && old.Token == r.Token {
			s.checkCarried(old, r)
			continue
		}
		s.c.tot.Claims++
		if _, twice := s.j.policies[r.Token]; twice || r.Token <= before {
			s.fail("token", "%v attempt %d was claimed under token %d after %d", r.Fire, r.Attempt, r.Token, before)
		}
		s.j.token = max(s.j.token, r.Token)
		if p := s.c.w.podOf(s.conn); s.c.w.NoClock && p != nil && p.isWrong(s.sent) {
			s.fail("wrong clock", "%v attempt %d is claimed by %s, whose clock is off by %v", r.Fire, r.Attempt, p.name, time.Duration(p.skew.Load()))
		}
		if who, twice := s.j.claims[a]; twice && !s.c.w.Weak {
			s.fail("claimed twice", "%v attempt %d by %s and by %s", r.Fire, r.Attempt, who, r.Claim)
		}
		s.j.claims[a] = r.Claim
		s.j.policies[r.Token] = s.j.job
	}
}

// checkCarried checks that a claim that keeps its token moves only to a live session of the same
// pod.
func (s *transition) checkCarried(old, r *core.SimRun) {
	a, b := s.c.sessions[old.Owner], s.c.sessions[r.Owner]
	if a == nil || b == nil || a.conn != b.conn || b.conn != s.conn || b.ended {
		s.fail("carried", "%v attempt %d goes from session %s to %s under token %d", r.Fire, r.Attempt, old.Owner, r.Owner, r.Token)
	}
}

// checkGivenBack checks that a pod releases a claim only if the handler has not started.
func (s *transition) checkGivenBack(a attempt, r *core.SimRun) {
	if s.j.starts[a] > 0 && !s.c.w.Weak {
		s.fail("given back", "%v attempt %d is to be claimed again, but has begun", r.Fire, r.Attempt)
	}
	delete(s.j.claims, a)
}

// begin records a new trigger.
func (s *transition) begin(r *core.SimRun) {
	fire := r.Fire.UnixMicro()
	if _, twice := s.j.lives[fire]; twice && !s.c.w.Weak {
		s.fail("decided twice", "the trigger of %v is made again", r.Fire)
	}
	from := s.sent
	if r.Claim != "" && r.At.Before(from) {
		from = r.At
	}
	s.j.lives[fire] = &interval{from: from}
}

func find(runs []core.SimRun, fire time.Time) *core.SimRun {
	for i := range runs {
		if runs[i].Fire.Equal(fire) {
			return &runs[i]
		}
	}
	return nil
}

// checkGone checks the runs whose claims the commit removed. Each must have been completed by its
// owner or taken over from a dead owner (guarantees 3 and 4).
func (s *transition) checkGone() {
	for i := range s.old.Runs {
		r := &s.old.Runs[i]
		now := find(s.new.Runs, r.Fire)
		if now == nil {
			s.endTrigger(r)
		}
		if r.Claim == "" || now != nil && now.Claim != "" && now.Token == r.Token {
			continue
		}
		switch o := s.outcome(r.Fire); {
		case now != nil && now.Moves > r.Moves:
			s.checkTaken(r, "taken over")
			if !mayRerun(&s.oldJob) && !mayRerun(&s.j.job) {
				s.fail("abandon", "%v gets another attempt, but its job is not to be run again", r.Fire)
			}
		case now != nil:
			s.checkCompleted(r, "to be retried")
		case o == nil:
			if s.whole {
				s.fail("no outcome", "%v attempt %d is gone", r.Fire, r.Attempt)
			}
		case o.Kind == core.Lost:
			s.checkTaken(r, "lost")
		case o.Kind == core.Succeeded:
			s.checkCompleted(r, "succeeded")
			if !s.j.good[attempt{r.Fire.UnixMicro(), r.Attempt}] {
				s.fail("evidence", "%v attempt %d is recorded as succeeded, but no handler succeeded", r.Fire, r.Attempt)
			}
		case o.Kind == core.Failed, o.Kind == core.TimedOut:
			s.checkCompleted(r, o.Kind.String())
		case o.Kind == core.Cancelled:
		case o.Kind == core.SkippedOverlap && s.j.starts[attempt{r.Fire.UnixMicro(), r.Attempt}] == 0: // released and skipped in the same commit
		default:
			s.fail("outcome", "%v was claimed, but its outcome is %s", r.Fire, o.Kind)
		}
	}
}

// endTrigger records the end of a trigger.
func (s *transition) endTrigger(r *core.SimRun) {
	in := s.j.lives[r.Fire.UnixMicro()]
	if in == nil {
		return
	}
	in.to = s.at
	if o := s.outcome(r.Fire); o != nil && o.Kind != core.Lost {
		in.to = o.Ended
	}
	if len(s.j.lives) < 4000 {
		return
	}
	for f, in := range s.j.lives {
		if !in.to.IsZero() && s.at.Sub(in.to) > time.Minute {
			delete(s.j.lives, f)
		}
	}
}

// outcome returns the outcome that this commit recorded for a fire time, or nil.
func (s *transition) outcome(fire time.Time) *core.Outcome {
	i := slices.IndexFunc(s.ends, func(o core.Outcome) bool { return o.Fire.Equal(fire) && o.Count == 1 })
	if i < 0 {
		return nil
	}
	return &s.ends[i]
}

// checkCompleted checks that only the owner of a run completes it.
func (s *transition) checkCompleted(r *core.SimRun, what string) {
	if o := s.c.sessions[r.Owner]; o == nil || o.conn != s.conn {
		s.fail("completion", "%v attempt %d of session %s was marked as %s by %s, which does not own it", r.Fire, r.Attempt, r.Owner, what, s.conn.name)
	}
}

// checkTaken checks that no run is taken from a live pod that keeps renewing its claim, and that a
// live pod does not give up its own runs.
func (s *transition) checkTaken(r *core.SimRun, what string) {
	s.taskTaken(r)
	o := s.c.sessions[r.Owner]
	switch {
	case o == nil:
		s.fail("taken", "%v belongs to session %s, which never existed", r.Fire, r.Owner)
	case o.ended:
	case o.conn != s.conn:
		if !s.at.Add(s.c.w.ahead()).After(r.Due.Add(s.c.w.TTL)) {
			s.fail("taken", "%v attempt %d of the live session %s of %s is %s by %s, although its claim was renewed until %v", r.Fire, r.Attempt, r.Owner, o.conn.name, what, s.conn.name, r.Due)
		}
	case !s.c.w.Weak:
		s.checkNeedless(r, what)
	}
}

// checkNeedless checks that a pod does not give up a run while the run's session is healthy.
func (s *transition) checkNeedless(r *core.SimRun, what string) {
	p := s.c.w.podOf(s.conn)
	if p == nil {
		return
	}
	p.mu.Lock()
	quiet := !p.killed && !p.leaving && p.frozen == nil && time.Since(p.thawed) > s.c.w.TTL && time.Since(p.jumped) > s.c.w.TTL
	p.mu.Unlock()
	if quiet && s.conn.trusts() && p.sched.Session() == r.Owner && !s.late() {
		s.fail("needless", "%v attempt %d is %s by its own pod %s, whose session %s lives", r.Fire, r.Attempt, what, p.name, r.Owner)
	}
}

// late reports whether the change was in flight for more than half a TTL.
func (s *transition) late() bool { return time.Since(s.sent) > s.c.w.TTL/2 }

func (w *world) podOf(c *conn) *pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.pods {
		if p.conn == c {
			return p
		}
	}
	return nil
}

// checkOverlaps checks that a fire time is skipped as an overlap only if a run was live when it
// became due (rule R5). The allow and replace policies are not checked, because they skip fire
// times for other reasons.
func (s *transition) checkOverlaps() {
	if o := s.oldJob.Overlap; o == core.OverlapAllow || o == core.OverlapReplace || s.j.job.Overlap != o || s.c.w.Weak {
		return
	}
	tol := s.c.w.tolerance()
	for i := range s.ends {
		o := &s.ends[i]
		if o.Kind != core.SkippedOverlap {
			continue
		}
		through := o.Through
		if o.Count == 1 {
			through = o.Fire
		}
		for _, ms := range s.plan.fires(&s.oldJob, o.Fire, through) {
			f := time.UnixMilli(ms).UTC()
			came := s.oldJob.Due(f)
			if came.After(s.at.Add(tol)) {
				s.fail("overlap", "%v is skipped as an overlap before it came", f)
			}
			if !s.liveAt(f, came, tol) {
				s.fail("overlap", "%v is skipped as an overlap, but no run was live when it came at %v", f, came)
			}
		}
	}
}

// liveAt reports whether a run was live at came, the time at which fire became due. While a job
// catches up with a backlog, the engine also treats the gaps between its runs as busy. In that case
// an earlier fire time was claimed after came.
func (s *transition) liveAt(fire, came time.Time, tol time.Duration) bool {
	for f, in := range s.j.lives {
		if f < fire.UnixMicro() && in.from.After(came) {
			return true
		}
		if f != fire.UnixMicro() && !in.from.After(came.Add(tol)) && (in.to.IsZero() || !in.to.Before(came.Add(-tol))) {
			return true
		}
	}
	return false
}

// clockError returns the error of a pod's estimate of the store's time while responses are prompt.
func (w *world) clockError() time.Duration {
	return 4*w.faults.OneWay + 5*time.Millisecond + w.skewBound()
}

// tolerance returns how far a pod's estimate of the store's time may lag behind.
func (w *world) tolerance() time.Duration {
	d := w.clockError()
	if w.raft != nil || w.faults.Slow > 0 || w.Rate > 0 || slices.Contains(w.Nemesis, "stall") {
		d += time.Second
	}
	return d
}

// mayRerun is the model's rule for repeating a run whose pod died.
func mayRerun(j *core.Job) bool {
	hasRetries := j.Retry.Max > 0 && j.EveryPod == ""
	return j.Recover == core.RecoverRerun || j.Recover == core.RecoverAuto && hasRetries
}
