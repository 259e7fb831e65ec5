package faults_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/timing"
)

// verdict returns an error if r violates a guarantee that must hold under every fault, however busy
// the machine is. It ignores how late the triggers were.
func (s *testEnv) verdict(r *result) error {
	var wrong []error
	fail := func(format string, args ...any) { wrong = append(wrong, fmt.Errorf(format, args...)) }
	if r.twice > 0 && !s.losesWrites {
		fail("%d triggers were executed twice", r.twice)
	}
	if r.unaccounted > 0 {
		fail("%d fire times are unaccounted for", r.unaccounted)
	}
	if r.lost+r.reruns+r.refused > 0 && !s.sessionsExpire {
		fail("%d runs were lost, %d taken over and %d completions refused although no session may expire", r.lost, r.reruns, r.refused)
	}
	if len(r.lostSessions) > 0 && !s.sessionsExpire {
		fail("the sessions %v expired early", r.lostSessions)
	}
	if taken := s.takenFromLiveSessions(r); len(taken) > 0 && !s.losesWrites { // a rollback also loses the outcomes of live sessions
		fail("%d runs were taken from live sessions, for example %s", len(taken), taken[0])
	}
	if len(r.stuck) > 0 {
		fail("%d jobs never recovered from the fault, for example %s", len(r.stuck), r.stuck[0])
	}
	violations := slices.DeleteFunc(slices.Clone(r.violations), r.isStalledStart)
	for _, v := range violations[:min(5, len(violations))] {
		fail("%s: job %s at %v: %s", v.Check, v.Job, v.Fire, v.Detail)
	}
	return errors.Join(wrong...)
}

// takenFromLiveSessions describes the runs that were lost, rerun or refused although their pod
// neither lost their session nor died. An attempt that is not in the execution log has no known
// session, so it is not checked.
func (s *testEnv) takenFromLiveSessions(r *result) []string {
	key := func(job string, fire time.Time) core.Trigger { return core.Trigger{Job: job, Fire: fire.UTC()} }
	lastAttempt := map[core.Trigger]int{}
	for i := range r.evidence.Executions {
		e := &r.evidence.Executions[i]
		lastAttempt[key(e.Job, e.Fire)] = max(lastAttempt[key(e.Job, e.Fire)], e.Attempt)
	}
	lost := map[core.Trigger]bool{}
	for _, e := range r.lostRuns {
		lost[key(e.Job, e.Fire)] = true
	}
	var taken []string
	for i := range r.evidence.Executions {
		e := &r.evidence.Executions[i]
		trigger := key(e.Job, e.Fire)
		dead := slices.Contains(r.lostSessions, e.Session) || e.Start.Before(s.exited[e.Pod])
		if !dead && (lost[trigger] || e.Attempt < lastAttempt[trigger]) {
			taken = append(taken, fmt.Sprintf("attempt %d of %v on %s (session %s)", e.Attempt, trigger, e.Pod, e.Session))
		}
	}
	for _, e := range r.refusals {
		if !e.Time.Before(s.exited[e.Pod]) {
			taken = append(taken, fmt.Sprintf("a run of %s on %s, whose completion was refused", e.Job, e.Pod))
		}
	}
	return taken
}

// isStalledStart reports whether v only shows that a pod stalled between a claim and its handler,
// and lost its session meanwhile. The guarantees allow that handler to start after a newer one, as
// long as the older attempt has the lower fencing token.
func (r *result) isStalledStart(v evidence.Violation) bool {
	if v.Check != evidence.CheckTokens || len(v.Records) != 2 {
		return false
	}
	newer, stalled := &v.Records[0], &v.Records[1]
	older := cmp.Or(stalled.Fire.Compare(newer.Fire), cmp.Compare(stalled.Attempt, newer.Attempt)) < 0
	return older && stalled.Token < newer.Token && slices.Contains(r.lostSessions, stalled.Session)
}

// reportTiming reports the figures that depend on the machine's load.
func (s *testEnv) reportTiming(r *result) {
	s.t.Helper()
	timing.Report(s.t, "p99 lateness after recovery", r.after.p99(), 5*r.before.p99()+recoveryTime)
	timing.Reportf(s.t, "median lateness %v before the fault and %v after recovery; p99 %v during the fault; longest gap %v; %d of %d triggers due after recovery did not run",
		rounded(r.before.p50()), rounded(r.after.p50()), rounded(r.during.p99()), rounded(r.gap), len(r.absent), r.settled)
}
