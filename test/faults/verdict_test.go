package faults_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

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
	if r.lost+r.reruns+r.refused > 0 && !s.sessionsExpire && len(r.lostSessions) == 0 {
		fail("%d runs were lost, %d taken over and %d completions refused although no session died", r.lost, r.reruns, r.refused)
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
	if n := len(r.lostSessions); n > 0 && !s.sessionsExpire {
		timing.Reportf(s.t, "%d sessions were lost, ABOVE the target of 0", n)
	}
}
