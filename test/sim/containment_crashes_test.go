//go:build belfrysim

package sim

import (
	"fmt"
	"slices"
	"time"
)

// lastCrash returns the time of the latest crash so far, or zero.
func (r *workloadRun) lastCrash() time.Duration {
	if len(r.killed) == 0 {
		return 0
	}
	return r.killed[len(r.killed)-1].at
}

// recovered reports whether the healthy tasks have succeeded, the culprits are lost, and every
// recurring job has succeeded since the last crash.
func (r *workloadRun) recovered() bool {
	if r.unfinished > 0 || r.culprits > 0 {
		return false
	}
	return !slices.ContainsFunc(r.tenants, func(t *tenant) bool {
		return t.every > 0 && r.count(t, callSucceeded, r.lastCrash(), r.now()) == 0
	})
}

// checkComplete returns an error unless all of the tenant's tasks have succeeded.
func (r *workloadRun) checkComplete(t *tenant) error {
	if r.successes[t] < r.size(t) {
		return fmt.Errorf("has %d of %d successes after %v", r.successes[t], r.size(t), r.ended)
	}
	return nil
}

// checkFinished returns an error unless the tenant's work is complete at most culpritDelay later
// than in the baseline. A recurring job has to succeed after the last crash.
func (r *workloadRun) checkFinished(base *workloadRun, t *tenant) error {
	if t.every > 0 {
		if r.count(t, callSucceeded, r.lastCrash(), r.ended) == 0 {
			return fmt.Errorf("has not succeeded between the crash at %v and %v", r.lastCrash(), r.ended)
		}
		return nil
	}
	var finish time.Duration
	for _, c := range base.calls {
		if c.tenant == t {
			finish = max(finish, c.end)
		}
	}
	if got := r.count(t, callSucceeded, 0, finish+culpritDelay); got < base.successes[t] {
		return fmt.Errorf("is unfinished: it had %d successes by %v, but the baseline had %d by %v",
			got, min(r.ended, finish+culpritDelay), base.successes[t], finish)
	}
	return nil
}

// checkRestarts returns an error if an interrupted run has not restarted within resumeTime of the
// last crash, although the tenant had room for it during three quarters of that time.
func (r *workloadRun) checkRestarts(t *tenant) error {
	waiting := r.notRestarted(t)
	if len(waiting) == 0 {
		return nil
	}
	var room time.Duration
	for at := r.lastCrash(); at < r.lastCrash()+resumeTime; at += time.Second {
		if r.hasRoom(t, at) {
			room += time.Second
		}
	}
	if room < resumeTime*3/4 {
		return nil
	}
	return fmt.Errorf("restarts late: %d interrupted runs, such as %s, had not restarted %v after the last crash",
		len(waiting), waiting[0], resumeTime)
}

// notRestarted returns the tenant's interrupted runs that were still waiting resumeTime after the
// last crash.
func (r *workloadRun) notRestarted(t *tenant) []string {
	var waiting []string
	for _, c := range r.calls {
		if c.tenant != t || c.start > r.lastCrash()+resumeTime {
			continue
		}
		waiting = slices.DeleteFunc(waiting, func(run string) bool { return run == c.run })
		if c.result == callInterrupted {
			waiting = append(waiting, c.run)
		}
	}
	return waiting
}

// hasRoom reports whether the workers and the tenant's limit and rate allowed a start at that time.
func (r *workloadRun) hasRoom(t *tenant, at time.Duration) bool {
	running, own, starts := 0, 0, 0
	for _, c := range r.calls {
		if c.start > at {
			break
		}
		if c.tenant == t && c.start > at-t.rate.Per {
			starts++
		}
		if c.result == callRunning || c.end > at {
			running++
			if c.tenant == t {
				own++
			}
		}
	}
	return running < r.pods*r.workers*3/4 && (t.limit == 0 || own < t.limit) && (t.rate.IsZero() || starts < t.rate.Starts)
}
