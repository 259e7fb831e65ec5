package faults_test

import (
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const day = 24 * time.Hour

// clockFaults returns faults that skew the clocks of two of four pods, one forward and one
// backward.
func clockFaults() []fault {
	far := clocksJump(day, "a day", checkOwnClockWarnings)
	far.sessionsExpire = true // a pod distrusts its session once its own wall clock has passed the TTL
	return []fault{
		clocksOff(2500*time.Millisecond, "2.5 s", checkOwnClockWarnings), clocksOff(day, "a day", checkOwnClockWarnings), clocksJump(2500*time.Millisecond, "2.5 s", checkOwnClockWarnings), far,
	}
}

func clocksOff(by time.Duration, text string, check func(*testEnv, *result)) fault {
	return fault{
		name: "clocks skewed by " + text, description: "For the whole test, one pod's clock is " + text + " fast and another pod's clock is slow by the same amount.", duration: 3 * time.Second,
		pods: [][]string{nil, {"--armed", "--skew", by.String()}, {"--armed", "--skew", (-by).String()}, nil},
		// On etcd, a pod that has seen only one other pod cannot tell whose clock is wrong.
		startLast: []int{1, 2},
		inject:    func(*testEnv) { <-time.After(3 * time.Second) }, check: check,
	}
}

func clocksJump(by time.Duration, text string, check func(*testEnv, *result)) fault {
	return fault{
		name: "clocks jump " + text, description: "One pod's clock jumps forward by " + text + " and another pod's clock jumps back by the same amount. Both are corrected 4 s later.", duration: 4 * time.Second,
		pods:  [][]string{nil, {"--skew", by.String()}, {"--skew", (-by).String()}, nil},
		check: check,
		inject: func(s *testEnv) {
			s.pods[1].Arm()
			s.pods[2].Arm()
			<-time.After(4 * time.Second)
			if check != nil {
				s.awaitClockWarning(s.pods[1].Name)
				s.awaitClockWarning(s.pods[2].Name)
			}
			s.pods[1].Disarm()
			s.pods[2].Disarm()
		},
	}
}

// awaitClockWarning waits until any pod has warned about the clock of the named pod.
func (s *testEnv) awaitClockWarning(name string) {
	s.t.Helper()
	waitfor.Condition(s.t, "a warning names the clock of "+name, func() bool {
		return slices.ContainsFunc(logged("clock", s.pods...), func(e logEntry) bool { return strings.Contains(e.Error, name) })
	})
}

// checkOwnClockWarnings checks that each pod with a skewed clock logs a warning that contains its
// name, and that no other pod logs a clock warning.
func checkOwnClockWarnings(s *testEnv, _ *result) {
	for i, p := range s.pods {
		warnings := logged("clock", p)
		wrong := i == 1 || i == 2
		switch {
		case wrong && len(warnings) == 0:
			s.t.Errorf("%s did not warn about its clock", p.Name)
		case wrong && !strings.Contains(warnings[0].Error, p.Name):
			s.t.Errorf("the warning does not name the pod %s: %s", p.Name, warnings[0].Error)
		case !wrong && len(warnings) > 0:
			s.t.Errorf("%s warned about its clock, which is correct: %s", p.Name, warnings[0].Error)
		}
	}
}

// etcdClockFaults returns faults that skew the clocks of two of four pods on etcd, where the pods'
// clocks are the only source of time.
//
// Warnings are not checked for skews below two seconds. Such a skew need not be reported, but it
// may be if a busy machine delays a heartbeat.
func etcdClockFaults() []fault {
	far := clocksJump(day, "a day", checkPeerClockWarnings)
	far.sessionsExpire = true // a pod distrusts its session once its own wall clock has passed the TTL
	return []fault{
		clocksOff(1500*time.Millisecond, "1.5 s", nil), clocksOff(2500*time.Millisecond, "2.5 s", checkPeerClockWarnings), clocksOff(day, "a day", checkPeerClockWarnings),
		clocksJump(1500*time.Millisecond, "1.5 s", nil), clocksJump(2500*time.Millisecond, "2.5 s", checkPeerClockWarnings), far,
	}
}

// checkPeerClockWarnings checks that the clock warnings of all pods, taken together, name exactly
// the pods with skewed clocks.
func checkPeerClockWarnings(s *testEnv, _ *result) {
	all := logged("clock", s.pods...)
	for i, p := range s.pods {
		warned := 0
		for _, e := range all {
			if strings.Contains(e.Error, p.Name) {
				warned++
			}
		}
		if wrong := i == 1 || i == 2; wrong != (warned > 0) {
			s.t.Errorf("got %d warnings about the clock of %s", warned, p.Name)
		}
	}
}
