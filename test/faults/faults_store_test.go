package faults_test

import (
	"fmt"
	"time"

	client "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// serverFaults returns faults that restart, kill or freeze the Redis server.
func serverFaults() []fault {
	stall := func(d time.Duration) fault {
		return fault{
			name: "Redis stalled for " + d.String(), description: "Redis is frozen with SIGSTOP and resumed with SIGCONT.", realBinary: true, duration: d, pods: fourPods(),
			inject: func(s *testEnv) {
				s.server.Pause()
				<-time.After(d)
				s.server.Resume()
			},
		}
	}
	again := func(name, description string, end func(*proctest.Redis)) fault {
		return fault{
			name: name, description: description, realBinary: true, duration: 2 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				// With everysec, Redis acknowledges writes from memory while a slow fsync is in progress.
				s.mustRun("CONFIG SET appendfsync always")
				end(s.server)
				<-time.After(time.Second)
				s.server.Start()
			},
			check: func(s *testEnv, _ *result) {
				if n := len(logged("store", s.all()...)); n < len(s.pods) {
					s.t.Errorf("%d pods noticed, not %d", n, len(s.pods))
				}
			},
		}
	}
	return []fault{
		again("Redis restarted", "Redis is stopped with SIGTERM and restarted 1 s later.", (*proctest.Redis).Stop),
		again("Redis killed", "Redis is killed with SIGKILL and restarted 1 s later.", (*proctest.Redis).Kill),
		stall(600 * time.Millisecond),
		stall(5 * time.Second),
	}
}

// networkFaults returns faults that partition pods from the server. As with TCP, data sent during a
// partition arrives when the partition ends. That includes writes for which the pod has already
// timed out.
func networkFaults() []fault {
	var all []fault
	for _, who := range []struct {
		name   string
		places []int
	}{{"one pod", []int{1}}, {"all pods", nil}} {
		for _, way := range []struct {
			name              string
			requests, replies proctest.Fate
		}{
			{"both directions", proctest.Hold, proctest.Hold},
			{"requests", proctest.Hold, proctest.Pass},
			{"replies", proctest.Pass, proctest.Hold},
			{"connections reset", proctest.Cut, proctest.Cut},
		} {
			lengths := []time.Duration{3 * time.Second}
			if way.requests == proctest.Cut { // the nemesis has long partitions, but resets no connections
				lengths = append(lengths, 2*shortTTL)
			}
			for _, d := range lengths {
				f := fault{
					name: fmt.Sprintf("partition: %s, %s, %v", who.name, way.name, d), description: "Traffic between pod and server is blocked for less than the session TTL.",
					realBinary: true, duration: d, pods: fourPods(),
					query: "timeout=1s", // makes many requests time out before they arrive
					inject: func(s *testEnv) {
						s.network(way.requests, way.replies, who.places...)
						<-time.After(d)
						s.network(proctest.Pass, proctest.Pass)
					},
				}
				if d > shortTTL {
					f.sessionsExpire, f.description = true, "Traffic between pod and server is blocked for twice the session TTL."
				}
				all = append(all, f)
			}
		}
	}
	return all
}

// lostResponseFaults returns faults in which the store executes a call but the pod receives an
// error.
func lostResponseFaults() []fault {
	lose := func(share string) fault {
		args := []string{"--lose", share}
		return fault{
			name: "responses lost: " + share, description: "For 6 s, this fraction of every pod's store calls takes effect but returns an error.", duration: 6 * time.Second,
			pods: [][]string{args, args, args, args},
			inject: func(s *testEnv) {
				for _, p := range s.pods {
					p.Arm()
				}
				<-time.After(6 * time.Second)
				s.awaitOutput("response lost")
				for _, p := range s.pods {
					p.Disarm()
				}
			},
		}
	}
	return []fault{lose("0.01"), lose("0.05"), lose("0.2")}
}

// failoverFaults returns faults that promote a Redis replica that has missed the latest writes.
func failoverFaults() []fault {
	f := fault{
		sessionsExpire: true, duration: 4 * time.Second, pods: fourPods(), setup: (*testEnv).replicate,
		inject: func(s *testEnv) { s.failOver(func() {}, func() {}) },
	}
	known, forgotten := f, f
	known.name, known.description = "failover, pods survive", "Replication is blocked until the pods work without the replicas. The primary is then killed, and a replica is promoted."
	known.losesWrites = true
	known.check = func(s *testEnv, r *result) {
		if r.twice > 0 {
			s.t.Errorf("%d triggers were executed twice although every pod knew that the server had lost changes", r.twice)
		}
	}
	forgotten.name, forgotten.description = "failover, new pods", "A stale replica is promoted, and all pods are killed with the primary. The new pods cannot detect the lost writes."
	forgotten.losesWrites, forgotten.catchesUp = true, true
	forgotten.inject = func(s *testEnv) {
		s.failOver(func() {
			for _, p := range s.pods {
				p.Kill()
			}
		}, func() {
			for i := range s.pods {
				s.restart(i)
			}
		})
	}
	forgotten.check = func(s *testEnv, r *result) {
		if r.twice == 0 {
			s.t.Error("no trigger was executed twice, so the check failed to detect the writes lost in the failover")
		}
	}
	confirmed := forgotten
	confirmed.name, confirmed.description = "failover, new pods, confirmed", "The fault in the previous row is repeated with `confirm=replicas:1`."
	confirmed.losesWrites, confirmed.check, confirmed.query = false, nil, "confirm=replicas:1"
	return []fault{known, forgotten, confirmed}
}

// replicate starts two replicas that reach the primary through one proxy. The second replica
// confirms writes after the first has been promoted.
func (s *testEnv) replicate() {
	s.t.Helper()
	s.link = proctest.StartProxy(s.t, s.server.Addr)
	for range 2 {
		s.replicas = append(s.replicas, proctest.StartReplica(s.t, s.link.Addr, "--appendonly", "yes", "--maxmemory-policy", "noeviction"))
	}
}

// failOver blocks replication, lets the pods run without it, kills the primary and promotes a
// replica. It calls with just before the kill, and calls then after the promotion.
func (s *testEnv) failOver(with, then func()) {
	s.t.Helper()
	s.link.Set(proctest.Lose, proctest.Lose)
	blocked := time.Now()
	<-time.After(2 * time.Second)
	if s.losesWrites {
		s.awaitPodsClaim(blocked) // a pod can detect the rollback only if it has seen a lost write
	}
	with()
	s.server.Kill()
	s.server = s.replicas[0]
	c := client.NewClient(&client.Options{Addr: s.server.Addr})
	defer c.Close()
	if err := c.ReplicaOf(s.t.Context(), "NO", "ONE").Err(); err != nil {
		s.t.Fatal(err)
	}
	s.replicas[1].Follow(s.server.Addr)
	for _, p := range s.proxies {
		p.Retarget(s.server.Addr)
	}
	then()
}
