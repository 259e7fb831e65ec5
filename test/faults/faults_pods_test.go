package faults_test

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// fourPods returns the argument lists for four pods that need no extra flags.
func fourPods() [][]string { return make([][]string, 4) }

// killFaults returns faults that kill pods with SIGKILL.
func killFaults() []fault {
	at := func(point, when string) fault {
		return fault{
			name: "SIGKILL " + point, description: "Two of five pods kill themselves " + when + ". One does so for a `rerun` job, the other for an `abandon` job.", sessionsExpire: true, duration: 2 * time.Second,
			pods: [][]string{nil, {"--point", point, "--prefix", "rerun/"}, {"--point", point, "--prefix", "abandon/"}, nil, nil},
			inject: func(s *testEnv) {
				s.pods[1].Arm()
				s.pods[2].Arm()
				s.pods[1].Die(waitfor.Limit)
				s.pods[2].Die(waitfor.Limit)
			},
			check: func(s *testEnv, r *result) {
				if point != "before-claim" && (r.lost == 0 || r.reruns == 0) {
					s.t.Errorf("%d runs were lost and %d were rerun; want at least one of each", r.lost, r.reruns)
				}
			},
		}
	}
	return []fault{
		at("before-claim", "just before sending a claim"),
		at("after-claim", "after a claim is granted but before the handler starts"),
		at("mid-run", "while a handler is running"),
		at("before-completion", "after a handler returns but before its outcome is stored"),
	}
}

// freezeFaults returns faults that freeze a pod with SIGSTOP and later resume it.
func freezeFaults() []fault {
	return []fault{
		{
			name: "SIGSTOP for three TTLs", description: "One of four pods is frozen while it has active runs. It resumes after other pods have taken them over.", sessionsExpire: true,
			duration: 3 * shortTTL, pods: [][]string{nil, {"--least", "300ms", "--most", "600ms"}, nil, nil},
			inject: func(s *testEnv) { s.freezeUntilTakenOver(s.pods[1]) },
		},
		{
			name: "SIGSTOP for less than a TTL", description: "One of four pods is frozen for 24 s. The session TTL is 60 s.", duration: longFreeze,
			pods: [][]string{nil, {"--least", "300ms", "--most", "600ms"}, nil, nil},
			inject: func(s *testEnv) {
				s.pods[1].Pause()
				<-time.After(longFreeze)
				s.pods[1].Resume()
			},
		},
	}
}

// freezeUntilTakenOver freezes a pod with active runs for the duration of the fault, or longer if
// the other pods need longer to take over. The pod's handlers must take at least 300 ms. After the
// pod resumes, its completions must be refused and it must continue under a new session.
func (s *testEnv) freezeUntilTakenOver(p *proctest.Pod) {
	s.t.Helper()
	s.freezeMidRun(p, 300*time.Millisecond)
	frozen, before := time.Now(), s.executions()
	<-time.After(s.duration)
	s.awaitJobsRun("the other pods have taken over", frozen)
	p.Resume()
	waitfor.Condition(s.t, "a completion of the frozen pod is refused", func() bool { return len(logged("refused", p)) > 0 })
	s.awaitNewSessions(before, p)
}

// drainFaults returns faults that shut pods down gracefully, as a deployment does.
func drainFaults() []fault {
	long := []string{"--least", "200ms", "--most", "400ms"}
	drain := func(s *testEnv, p *proctest.Pod) {
		s.freezeMidRun(p, 200*time.Millisecond)
		p.Interrupt()
		p.Resume()
		p.Wait()
	}
	lateness := func(s *testEnv, r *result) { // the takeover grace period is a quarter of the second in the target
		timing.Report(s.t, "p99 lateness during the drain", r.during.p99(), 5*r.before.p99()+time.Second)
	}
	return []fault{
		{
			name: "SIGTERM", description: "One of four pods drains while it has active runs.", duration: 2 * time.Second, pods: [][]string{long, long, long, long},
			inject: func(s *testEnv) { drain(s, s.pods[1]) },
			check:  lateness,
		},
		{
			name: "rolling restart", description: "Each of four pods in turn drains and is replaced by a new pod.", duration: 8 * time.Second, pods: [][]string{long, long, long, long},
			inject: func(s *testEnv) {
				s.client(func(ctx context.Context, c *core.Scheduler) {
					for i := range s.pods {
						drain(s, s.pods[i])
						s.restart(i)
						s.waitForPods(ctx, c)
					}
				})
			},
			check: lateness,
		},
	}
}

// logFaults returns faults in which a pod loses its terminal or the reader of its log.
func logFaults() []fault {
	loud := []string{"--log-level", "debug"}
	return []fault{
		{
			name: "SIGHUP", description: "One of four pods receives SIGHUP, as if its terminal had closed, and drains.", realBinary: true, duration: 2 * time.Second,
			pods: [][]string{nil, loud, nil, nil},
			inject: func(s *testEnv) {
				s.pods[1].Hangup()
				s.pods[1].Wait()
			},
		},
		{
			name: "log not read", description: "The log of one of four pods is not read for 10 s, so its pipe fills up.", realBinary: true, duration: 10 * time.Second,
			pods: [][]string{nil, loud, nil, nil},
			inject: func(s *testEnv) {
				s.pods[1].Ignore()
				<-time.After(10 * time.Second)
				s.pods[1].Listen()
			},
		},
	}
}
