//go:build belfrysim

package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// checkEveryPod checks that a trigger of an every-pod job is claimed for each pod that has been
// stable for a while.
func (s *transition) checkEveryPod() {
	i := slices.IndexFunc(s.new.Runs, func(r core.SimRun) bool {
		old, firstPod := find(s.old.Runs, r.Fire), r.Fire.UnixMicro()%500 == 0
		return firstPod && r.Claim != "" && r.Attempt == 1 && (old == nil || old.Claim == "")
	})
	if s.j.job.EveryPod == "" || i < 0 || s.c.since.IsZero() || time.Now().Before(s.c.since) {
		return
	}
	if isClosed(s.c.w.stop) { // all pods are draining
		return
	}
	s.c.tot.Everywhere++
	has := map[string]bool{}
	for _, r := range s.new.Runs {
		has[r.Owner] = true
	}
	for _, session := range s.new.Waiting {
		has[session] = true
	}
	for _, o := range s.ends {
		has[o.Session] = true
	}
	for _, p := range s.c.w.steadyPods(s.j.job.Queue) {
		if s.c.w.NoClock && p.mayCountAsWrong() {
			continue
		}
		if id := p.sched.Session(); id != "" && !has[id] {
			s.fail("every pod", "%v is claimed for others, but not for %s, session %s", s.new.Runs[i].Fire, p.name, id)
		}
	}
}

// steadyPods returns the pods that serve queue and have had no fault for two TTLs.
func (w *world) steadyPods(queue string) []*pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.pods), func(p *pod) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.killed || p.leaving || p.frozen != nil || time.Since(p.thawed) < 2*w.TTL || time.Since(p.jumped) < 2*w.TTL ||
			!slices.Contains(p.queues, cmp.Or(queue, core.DefaultQueue))
	})
}
