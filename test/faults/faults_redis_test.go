package faults_test

import (
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
)

// refusalFaults returns faults in which Redis responds but rejects some or all writes.
func refusalFaults() []fault {
	set := func(name, description, setting, value string, meanwhile func(*testEnv)) fault {
		return fault{
			name: name, description: description, realBinary: true, duration: 3 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				s.mustRun("CONFIG SET " + setting + " " + value)
				<-time.After(3 * time.Second)
				meanwhile(s)
				s.mustRun("CONFIG SET " + setting + " 0")
			},
		}
	}
	full := set("Redis full", "For 3 s, `maxmemory` is lower than the memory in use.", "maxmemory", "1", func(s *testEnv) {
		s.awaitJobsRun("the jobs run while Redis is out of memory", s.begin.Add(time.Second))
	})
	full.check = func(s *testEnv, r *result) {
		timing.Report(s.t, "p99 lateness while Redis was out of memory", r.during.p99(), time.Second)
	}
	return []fault{full, set("Redis lacks replicas", "For 3 s, `min-replicas-to-write` is higher than the number of replicas.", "min-replicas-to-write", "1", func(*testEnv) {})}
}

// mustRun sends a command to the Redis server and fails the test unless the reply is OK.
func (g *redisBackend) mustRun(command string) {
	g.t.Helper()
	if got := g.server.Command(command); !strings.HasPrefix(got, "+OK") {
		g.t.Errorf("%s: %q", command, got)
	}
}

// sentinelFaults returns a fault in which Sentinel promotes the replica but cannot demote the old
// primary. This happens when only the sentinels lose their connection to the primary.
func sentinelFaults() []fault {
	return []fault{{
		name: "old primary keeps serving", description: "Sentinel promotes the replica. The old primary is not demoted and keeps accepting requests.", realBinary: true, sessionsExpire: true,
		duration: 3 * time.Second, pods: fourPods(),
		setup: func(s *testEnv) {
			s.sentinels = proctest.StartSentinels(s.t, 1, "--appendonly", "yes", "--repl-diskless-sync-delay", "0")
			s.server = s.sentinels.Primary
		},
		inject: func(s *testEnv) {
			s.mustRun("ACL SETUSER default -slaveof -replicaof -client|kill")
			s.sentinels.Failover()
			<-time.After(3 * time.Second)
		},
		check: func(s *testEnv, r *result) {
			if r.twice > 0 {
				s.t.Errorf("%d triggers were executed twice: pods stayed on the former primary", r.twice)
			}
			if info := s.server.Command("INFO replication"); !strings.Contains(info, "role:master") {
				s.t.Errorf("the old primary was demoted:\n%s", info)
			}
		},
	}}
}
