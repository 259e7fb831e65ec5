package faults_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// executions returns the execution log so far.
func (s *testEnv) executions() []evidence.Record {
	s.t.Helper()
	ev, err := evidence.Read(s.dir)
	if errors.Is(err, evidence.ErrNoEvidence) {
		return nil
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return ev.Executions
}

// awaitExecution waits until the log has an execution that matches.
func (s *testEnv) awaitExecution(description string, matches func(evidence.Record) bool) {
	s.t.Helper()
	waitfor.Condition(s.t, description, func() bool { return slices.ContainsFunc(s.executions(), matches) })
}

// checkJobsRun returns an error unless every job has executed a trigger that was due after since.
func (s *testEnv) checkJobsRun(since time.Time) error {
	s.t.Helper()
	ran := map[string]bool{}
	for _, e := range s.executions() {
		if e.Fire.After(since) {
			ran[e.Job] = true
		}
	}
	if len(ran) < faultJobs {
		return fmt.Errorf("only %d of %d jobs have run", len(ran), faultJobs)
	}
	return nil
}

// checkRecovered returns an error unless every job has recovered from the fault.
func (s *testEnv) checkRecovered() error {
	s.t.Helper()
	n := 0
	for _, started := range s.starts(&evidence.Evidence{Executions: s.executions()}, &result{}) {
		if s.recovered(started) {
			n++
		}
	}
	if n < faultJobs {
		return fmt.Errorf("only %d of %d jobs have run %d consecutive fire times", n, faultJobs, recoveryRuns)
	}
	return nil
}

// recovered reports whether a job has run recoveryRuns consecutive fire times after the recovery
// target. The keys of started are the fire times that the job has run.
func (s *testEnv) recovered(started map[time.Time]time.Time) bool {
	for first := range started {
		n := 1
		for n < recoveryRuns && !started[first.Add(time.Duration(n)*time.Second)].IsZero() {
			n++
		}
		if n == recoveryRuns && first.After(s.recoveryTarget()) {
			return true
		}
	}
	return false
}

// awaitJobsRun waits until every job has executed a trigger that was due after since.
func (s *testEnv) awaitJobsRun(description string, since time.Time) {
	s.t.Helper()
	waitfor.Success(s.t, description, func() error { return s.checkJobsRun(since) })
}

// awaitPodsClaim waits until every pod has executed a trigger that it claimed after since. It
// ignores pods whose clocks are wrong from the start, because they may have to stop claiming.
func (s *testEnv) awaitPodsClaim(since time.Time) {
	s.t.Helper()
	for i, p := range s.pods {
		if !slices.Contains(s.fault.pods[i], "--armed") {
			s.awaitExecution(p.Name+" claims and runs a trigger", func(e evidence.Record) bool {
				return e.Pod == p.Name && claimTime(&e).After(since)
			})
		}
	}
}

// claimTime returns the store's time of the claim. The fencing token is that time in microseconds.
func claimTime(e *evidence.Record) time.Time {
	return time.UnixMicro(int64(e.Token))
}

// awaitNewSessions waits until each of the pods has executed a trigger under a session that does
// not appear in before.
func (s *testEnv) awaitNewSessions(before []evidence.Record, pods ...*proctest.Pod) {
	s.t.Helper()
	old := map[string]bool{}
	for i := range before {
		old[before[i].Session] = true
	}
	for _, p := range pods {
		s.awaitExecution(p.Name+" runs a trigger under a new session", func(e evidence.Record) bool {
			return e.Pod == p.Name && !old[e.Session]
		})
	}
}

// freezeMidRun freezes a faultpod while it certainly has an active run of a rerun job. The argument
// least is the minimum duration of the pod's handler.
func (s *testEnv) freezeMidRun(p *proctest.Pod, least time.Duration) {
	s.t.Helper()
	waitfor.Condition(s.t, p.Name+" has an active run", func() bool {
		p.Pause()
		since := time.Now().Add(-least)
		active := slices.ContainsFunc(s.executions(), func(e evidence.Record) bool {
			return e.Pod == p.Name && strings.HasPrefix(e.Job, "rerun/") && e.Start.After(since)
		})
		if !active {
			p.Resume()
		}
		return active
	})
}

// warmUp measures the cluster before the fault, and waits until all jobs and pods are working.
func (s *testEnv) warmUp() {
	s.t.Helper()
	<-time.After(time.Until(s.from.Add(warmup)))
	s.awaitJobsRun("the jobs run before the fault", s.from)
	s.awaitPodsClaim(s.from)
}

// recoveryTarget returns the time after which no trigger should be affected by the fault.
func (s *testEnv) recoveryTarget() time.Time {
	if s.sessionsExpire {
		return s.end.Add(recoveryTime + 2*s.ttl()) // until then, the runs of dead sessions may block their jobs
	}
	return s.end.Add(recoveryTime)
}

// observeRecovery measures the cluster after the fault, and then waits until every job has
// recovered. If a job never does, the verdict reports it together with any other violation.
func (s *testEnv) observeRecovery() {
	s.t.Helper()
	<-time.After(time.Until(s.recoveryTarget().Add(observationTime)))
	if err := waitfor.Poll(s.t.Context(), s.checkRecovered); err != nil {
		s.t.Logf("waiting until the cluster has recovered: %v", err)
	}
}

// awaitSessions waits until the backend has at least n sessions.
func (s *testEnv) awaitSessions(n int) {
	s.t.Helper()
	store := connect(s.t, s.backend)
	defer store.Close()
	waitfor.Condition(s.t, fmt.Sprintf("%d pods have a session", n), func() bool {
		sessions, err := store.Sessions(s.t.Context())
		return err == nil && len(sessions) >= n
	})
}
