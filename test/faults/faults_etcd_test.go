package faults_test

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// etcdFaults returns the faults of the etcd table. Faults of the members and their data come first,
// followed by faults of the pods and their connections.
func etcdFaults() []fault {
	all := slices.Concat(
		memberFaults(), memberPartitions(), spaceFaults(), leaseFaults(), restoreFaults(),
		killFaults(), freezeFaults(), networkFaults(), lostResponseFaults(), etcdClockFaults(), drainFaults(),
	)
	for i := range all {
		f := &all[i]
		if f.etcd == nil {
			f.etcd = &etcdNeeds{}
		}
	}
	return all
}

// memberFaults returns faults that kill, freeze and restart etcd members.
func memberFaults() []fault {
	return []fault{
		{
			name: "etcd's leader killed", description: "The leader is killed with SIGKILL and restarted 3 s later.", realBinary: true, duration: 8 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) { s.killMember(s.cluster.Leader()) },
		},
		{
			name: "a follower killed", description: "The fault in the previous row is applied to a follower.", realBinary: true, duration: 5 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) { s.killMember(s.etcdFollower()) },
		},
		{
			name: "leaders killed in turn", description: "Three successive leaders are killed with SIGKILL. Each is restarted once a new leader is elected.", realBinary: true,
			duration: 12 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				for range etcdMembers {
					m := s.cluster.Members[s.cluster.Leader()]
					m.Kill()
					s.cluster.Leader()
					m.Start()
				}
			},
		},
		{
			name: "majority killed", description: "The leader and one follower are killed with SIGKILL and restarted 4 s later.", realBinary: true, duration: 7 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				leader := s.cluster.Leader()
				s.cluster.Members[leader].Kill()
				s.cluster.Members[(leader+1)%etcdMembers].Kill()
				<-time.After(4 * time.Second)
				s.cluster.Start()
			},
		},
		{
			name: "etcd killed", description: "All members are killed with SIGKILL and restarted 1 s later.", realBinary: true, duration: 4 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				s.cluster.Kill()
				<-time.After(time.Second)
				s.cluster.Start()
			},
		},
		{
			name: "etcd's leader frozen", description: "The leader is frozen with SIGSTOP for 6 s.", realBinary: true, duration: 6 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) { s.freezeMembers(s.cluster.Leader()) },
		},
		{
			name: "a follower frozen", description: "The fault in the previous row is applied to a follower.", realBinary: true, duration: 6 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) { s.freezeMembers(s.etcdFollower()) },
		},
		{
			name: "etcd frozen", description: "All members are frozen with SIGSTOP for 5 s.", realBinary: true, duration: 5 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) { s.freezeMembers(0, 1, 2) },
		},
		{
			name: "rolling restart of etcd", description: "Each member in turn is stopped with SIGTERM and restarted 500 ms later.", realBinary: true, duration: 12 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				for _, m := range s.cluster.Members {
					m.Stop()
					<-time.After(500 * time.Millisecond)
					m.Start()
				}
			},
		},
		{
			name: "rolling upgrade of etcd", description: "Each member in turn is stopped and upgraded from the oldest supported etcd version to the next version.", realBinary: true, duration: 12 * time.Second, pods: fourPods(),
			etcd: &etcdNeeds{version: etcdtest.Oldest},
			inject: func(s *testEnv) {
				for _, m := range s.cluster.Members {
					m.Stop()
					m.Upgrade()
					m.Start()
				}
			},
		},
	}
}

// killMember kills a member and restarts it 3 s later.
func (s *testEnv) killMember(index int) {
	s.t.Helper()
	m := s.cluster.Members[index]
	m.Kill()
	<-time.After(3 * time.Second)
	m.Start()
}

// freezeMembers freezes the given members for the duration of the fault.
func (s *testEnv) freezeMembers(indexes ...int) {
	s.t.Helper()
	for _, i := range indexes {
		s.cluster.Members[i].Pause()
	}
	<-time.After(s.duration)
	for _, i := range indexes {
		s.cluster.Members[i].Resume()
	}
}

// memberPartitions returns faults that partition etcd members in a real network. Some faults
// separate them only from the other members, and some also from the pods.
func memberPartitions() []fault {
	const d = 6 * time.Second
	cut := func(name, description string, way proctest.Way, who func(*testEnv) []int, from func(*testEnv)) fault {
		return fault{
			name: "partition: " + name + ", " + d.String(), description: description, realBinary: true, duration: d, pods: fourPods(), etcd: &etcdNeeds{network: true},
			inject: func(s *testEnv) {
				indexes := who(s)
				if from == nil {
					s.fabric.Cut(way, indexes...)
				} else {
					s.fabric.CutFrom(way, s.otherMembers(indexes), indexes...)
				}
				<-time.After(d)
				s.fabric.Heal()
			},
		}
	}
	members := func(*testEnv) {}
	leader := func(s *testEnv) []int { return []int{s.cluster.Leader()} }
	follower := func(s *testEnv) []int { return []int{s.etcdFollower()} }
	majority := func(s *testEnv) []int { return s.otherMembers(follower(s)) }
	return []fault{
		cut("leader, both directions", "The leader is isolated from the other members and from all pods.", proctest.BothWays, leader, nil),
		cut("leader, outbound", "Packets from the leader to the other members and the pods are dropped.", proctest.Sent, leader, nil),
		cut("leader, inbound", "Packets from the other members and the pods to the leader are dropped.", proctest.Received, leader, nil),
		cut("leader, from members only", "The leader is isolated from the other members. The pods can reach every member.", proctest.BothWays, leader, members),
		cut("follower, from members only", "A follower is isolated from the other members. The pods can reach every member.", proctest.BothWays, follower, members),
		cut("follower, outbound", "Packets from one follower to the other members and the pods are dropped.", proctest.Sent, follower, nil),
		cut("majority, both directions", "The leader and one follower are isolated from the third member and from all pods.", proctest.BothWays, majority, nil),
	}
}

// otherMembers returns the indexes of all etcd members except the given ones.
func (s *testEnv) otherMembers(indexes []int) []int {
	var rest []int
	for i := range etcdMembers {
		if !slices.Contains(indexes, i) {
			rest = append(rest, i)
		}
	}
	return rest
}
