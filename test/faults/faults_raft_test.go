package faults_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// raftPods returns the argument lists for a Raft cluster of three voters and one non-voter.
func raftPods(args ...string) [][]string { return [][]string{args, args, args, args} }

// raftFaults returns the faults of the Raft table, where the pods store the records themselves.
func raftFaults() []fault {
	return slices.Concat(raftKills(), raftFreezes(), raftPartitions(), raftRestarts(), raftDisks())
}

// raftKills returns faults that kill Raft members, including the leader.
func raftKills() []fault {
	return []fault{
		{
			name: "leader killed after-claim", description: "The leader kills itself after one of its claims is granted but before the handler starts. It is restarted once a new leader is elected.", sessionsExpire: true,
			duration: 5 * time.Second, pods: raftPods("--point", "after-claim"), raft: &raftNeeds{},
			inject: func(s *testEnv) {
				leader := s.leader()
				s.pods[leader].Arm()
				s.pods[leader].Die(waitfor.Limit)
				s.leader(leader)
				s.restart(leader)
				s.waitHealthy()
			},
			check: func(s *testEnv, r *result) {
				if r.lost+r.reruns == 0 {
					s.t.Error("no run was lost or rerun, so the leader did not die holding a claim")
				}
			},
		},
		{
			name: "all pods killed", description: "All pods are killed with SIGKILL and restarted 1 s later.", realBinary: true, sessionsExpire: true,
			duration: 5 * time.Second, pods: raftPods(), raft: &raftNeeds{},
			inject: func(s *testEnv) {
				for _, p := range s.pods {
					p.Kill()
				}
				<-time.After(time.Second)
				for i := range s.pods {
					s.restart(i)
				}
				s.waitHealthy()
			},
		},
		{
			name: "leaders killed in turn", description: "Three successive leaders are killed with SIGKILL. Each is restarted once a new leader is elected.", realBinary: true, sessionsExpire: true,
			duration: 12 * time.Second, pods: raftPods(), raft: &raftNeeds{},
			inject: func(s *testEnv) {
				for range 3 {
					leader := s.leader()
					s.pods[leader].Kill()
					s.leader(leader)
					s.restart(leader)
					s.waitHealthy()
				}
			},
		},
		{
			name: "majority killed", description: "The leader and one other voter are killed with SIGKILL and restarted 4 s later.", realBinary: true, sessionsExpire: true,
			duration: 8 * time.Second, pods: raftPods(), raft: &raftNeeds{}, check: minorityClaimsNothing,
			inject: func(s *testEnv) {
				leader := s.leader()
				dead := []int{leader, (leader + 1) % raftVoters}
				for _, i := range dead {
					s.pods[i].Kill()
				}
				s.off, s.cut = []int{0, 1, 2, 3}, time.Now()
				<-time.After(4 * time.Second)
				s.heal = time.Now()
				for _, i := range dead {
					s.restart(i)
				}
				s.waitHealthy()
			},
		},
	}
}

// raftFreezes returns faults that freeze a Raft member with SIGSTOP and later resume it.
func raftFreezes() []fault {
	long := []string{"--least", "300ms", "--most", "600ms"}
	return []fault{
		{
			name: "leader frozen for three TTLs", description: "The leader is frozen with SIGSTOP while it has active runs. It resumes after other pods have taken over its leadership and its runs.", sessionsExpire: true,
			duration: 3 * shortTTL, pods: raftPods(long...), raft: &raftNeeds{},
			inject: func(s *testEnv) { s.freezeUntilTakenOver(s.pods[s.leader()]) },
		},
		{
			name: "follower frozen for three TTLs", description: "A voting follower is frozen with SIGSTOP.", sessionsExpire: true,
			duration: 3 * shortTTL, pods: raftPods(long...), raft: &raftNeeds{},
			inject: func(s *testEnv) { s.freezeUntilTakenOver(s.pods[s.follower()]) },
		},
		{
			name: "leader frozen for less than a TTL", description: "The leader is frozen with SIGSTOP for 24 s. The session TTL is 60 s.",
			duration: longFreeze, pods: raftPods(long...), raft: &raftNeeds{},
			inject: func(s *testEnv) {
				leader := s.pods[s.leader()]
				leader.Pause()
				<-time.After(longFreeze)
				leader.Resume()
			},
		},
	}
}

// raftPartitions returns faults that partition the Raft members in a real network.
func raftPartitions() []fault {
	var all []fault
	cut := func(name, description string, d time.Duration, sever func(*testEnv) []int) {
		f := fault{
			name: fmt.Sprintf("%s, %v", name, d), description: description + " The partition is shorter than the session TTL.", realBinary: true, duration: d, pods: raftPods(),
			raft:   &raftNeeds{network: true},
			inject: func(s *testEnv) { s.partition(d, sever) }, check: minorityClaimsNothing,
		}
		if d > shortTTL {
			f.sessionsExpire, f.description = true, description+" The partition lasts at least twice the session TTL."
		}
		all = append(all, f)
	}
	way := func(way proctest.Way, who func(*testEnv) []int) func(*testEnv) []int {
		return func(s *testEnv) []int {
			indexes := who(s)
			s.net.Cut(way, indexes...)
			return indexes
		}
	}
	leader := func(s *testEnv) []int { return []int{s.leader()} }
	follower := func(s *testEnv) []int { return []int{s.follower()} }
	minority := func(s *testEnv) []int { return []int{s.follower(), raftVoters} }
	noMajority := func(s *testEnv) []int {
		s.net.Split([]int{0}, []int{1}, []int{2, 3})
		return []int{0, 1, 2, 3}
	}
	for _, d := range []time.Duration{3 * time.Second, 2 * shortTTL} {
		cut("partition: leader, both directions", "The leader is isolated from all other pods.", d, way(proctest.BothWays, leader))
		cut("partition: leader, outbound", "Packets from the leader are dropped.", d, way(proctest.Sent, leader))
		cut("partition: leader, inbound", "Packets to the leader are dropped.", d, way(proctest.Received, leader))
		cut("partition: a minority", "A voting follower and the non-voter can reach only each other.", d, way(proctest.BothWays, minority))
		cut("partition: no majority", "No voter can reach another voter.", d, noMajority)
	}
	cut("partition: follower, both directions", "A voting follower is isolated from all other pods.", 15*time.Second, way(proctest.BothWays, follower))
	cut("partition: follower, outbound", "Packets from a voting follower are dropped.", 2*shortTTL, way(proctest.Sent, follower))
	cut("partition: follower, inbound", "Packets to a voting follower are dropped, so it tries to become the leader.", 2*shortTTL, way(proctest.Received, follower))
	all = append(all, fault{
		name: "partition: leaders, repeatedly", description: "The current leader is isolated for 500 ms. This happens eight times, 500 ms apart.", realBinary: true,
		duration: 9 * time.Second, pods: raftPods(), raft: &raftNeeds{network: true},
		inject: func(s *testEnv) {
			for range 8 {
				s.net.Cut(proctest.BothWays, s.leader())
				<-time.After(500 * time.Millisecond)
				s.net.Heal()
				<-time.After(500 * time.Millisecond)
			}
		},
	})
	return all
}

// partition calls sever to partition the network and heals the network after d. If there is a
// majority, the partition lasts at least until the majority has claimed a trigger.
func (s *testEnv) partition(d time.Duration, sever func(*testEnv) []int) {
	s.t.Helper()
	s.off = sever(s)
	s.cut = time.Now()
	<-time.After(d)
	if len(s.off) < len(s.pods) {
		s.awaitExecution("the majority claims a trigger", func(e evidence.Record) bool { return claimTime(&e).After(s.cut) })
	}
	s.heal = time.Now()
	s.net.Heal()
}

// minorityClaimsNothing checks that no pod claimed a trigger while it was partitioned from the
// majority, and that the majority kept claiming.
func minorityClaimsNothing(s *testEnv, r *result) {
	for _, i := range s.off {
		first := time.Time{}
		for j := range r.evidence.Executions {
			if e := &r.evidence.Executions[j]; e.Pod == s.pods[i].Name && e.Start.After(s.heal) && (first.IsZero() || e.Start.Before(first)) {
				first = e.Start
			}
		}
		s.t.Logf("%s ran its first trigger %v after the partition healed", s.pods[i].Name, first.Sub(s.heal))
	}
	if err := s.checkPartitionClaims(r.evidence.Executions); err != nil {
		s.t.Error(err)
	}
}

// checkPartitionClaims returns an error if a pod claimed a trigger while it was partitioned from
// the majority, or if the majority claimed nothing.
//
// A trigger that was claimed before the partition may start during it. The check therefore uses the
// time of the claim.
func (s *testEnv) checkPartitionClaims(all []evidence.Record) error {
	var wrong []error
	others := 0
	for i := range all {
		e := &all[i]
		claimed := claimTime(e)
		switch {
		case !claimed.After(s.cut) || !e.Start.Before(s.heal):
		case slices.ContainsFunc(s.off, func(i int) bool { return s.pods[i].Name == e.Pod }):
			wrong = append(wrong, fmt.Errorf("%s, partitioned since %v, claimed %s (fire time %v) at %v and started it at %v", e.Pod, s.cut, e.Job, e.Fire, claimed, e.Start))
		default:
			others++
		}
	}
	if others == 0 && len(s.off) < len(s.pods) {
		wrong = append(wrong, errors.New("the majority claimed nothing during the partition"))
	}
	return errors.Join(wrong...)
}

// raftRestarts returns faults that restart Raft members gracefully, as a deployment does.
func raftRestarts() []fault {
	long := []string{"--least", "200ms", "--most", "400ms"}
	rolling := func(name, description, query string) fault {
		return fault{
			name: name, description: description, duration: 25 * time.Second, pods: raftPods(long...), raft: &raftNeeds{}, query: query,
			inject: func(s *testEnv) {
				s.client(func(ctx context.Context, c *core.Scheduler) {
					for i := range s.pods {
						s.pods[i].Interrupt()
						s.pods[i].Wait()
						s.restart(i)
						s.waitForPods(ctx, c)
					}
				})
			},
		}
	}
	return []fault{
		{
			name: "leader drains", description: "The leader receives SIGTERM while it has active runs. It transfers leadership, leaves the cluster and is restarted.", duration: 6 * time.Second,
			pods: raftPods(long...), raft: &raftNeeds{}, query: "leave=true",
			inject: func(s *testEnv) {
				leader := s.leader()
				s.pods[leader].Interrupt()
				s.pods[leader].Wait()
				s.restart(leader)
				s.waitHealthy()
			},
		},
		rolling("rolling restart", "Each pod in turn drains and leaves the cluster. A new pod starts with the same data directory.", "leave=true"),
		rolling("rolling restart, leave=false", "Each pod in turn drains and is restarted, but remains a member while it is down.", "leave=false"),
	}
}

// raftDisks returns faults that freeze, fill or wipe the disk of a Raft member.
func raftDisks() []fault {
	const ended = 70 // exit code of a pod whose disk has failed
	wiped := func(name, description string, who func(*testEnv) int) fault {
		return fault{
			name: name, description: description, realBinary: true, sessionsExpire: true, duration: 8 * time.Second, pods: raftPods(), raft: &raftNeeds{},
			inject: func(s *testEnv) {
				index := who(s)
				s.pods[index].Kill()
				s.wipe(index)
				s.restart(index)
				s.waitHealthy()
			},
		}
	}
	return []fault{
		{
			name: "leader's disk hangs", description: "The leader's file system is frozen with fsfreeze until a new leader is elected. The pod is then restarted.", realBinary: true, sessionsExpire: true,
			duration: 16 * time.Second, pods: raftPods(), raft: &raftNeeds{volumes: true},
			inject: func(s *testEnv) {
				leader := s.leader()
				s.volumes[leader].Freeze()
				begin := time.Now()
				s.leader(leader)
				timing.Report(s.t, "election after the leader's disk hung", time.Since(begin), 20*time.Second)
				s.volumes[leader].Thaw()
				s.pods[leader].Exit(ended, waitfor.Limit)
				s.restart(leader)
				s.waitHealthy()
			},
		},
		{
			name: "leader's disk full", description: "The leader's file system is filled completely. Once a new leader is elected, the space is freed and the pod is restarted.", realBinary: true, sessionsExpire: true,
			duration: 10 * time.Second, pods: raftPods(), raft: &raftNeeds{volumes: true},
			inject: func(s *testEnv) {
				leader := s.leader()
				s.volumes[leader].Fill()
				s.leader(leader)
				s.pods[leader].Exit(ended, waitfor.Limit)
				s.volumes[leader].Spare()
				s.restart(leader)
				s.waitHealthy()
			},
		},
		wiped("voter wiped", "A voting follower is killed and restarted at the same address without its data directory.", (*testEnv).follower),
		wiped("leader wiped", "The leader is killed and restarted at the same address without its data directory.", (*testEnv).anyLeader),
	}
}

func (s *testEnv) anyLeader() int { return s.leader() }
