package raft

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

var stopSeeds = flag.Uint64("stop-seeds", 10, "number of seeds for TestHeavy_RandomStopsKeepOutcomes")

func TestLeaveDefault(t *testing.T) {
	const three = "192.0.2.1,192.0.2.2,192.0.2.3"
	for name, c := range map[string]struct {
		hosts, query string
		voters       int
		want         departure
		warns        bool
	}{
		"listed":           {three, "advertise=192.0.2.2:7000", 3, stayIfPossible, false},
		"listed by name":   {"a,b,c", "advertise=b:7000", 3, stayIfPossible, false},
		"leave=true":       {three, "advertise=192.0.2.2:7000&leave=true", 3, leaveOnRequest, false},
		"one of two":       {"a,b", "advertise=a:7000", 1, leaveByDefault, false},
		"beyond the seeds": {three, "advertise=192.0.2.4:7000", 5, leaveByDefault, false},
		"behind a service": {"service", "advertise=b:7000", 3, leaveByDefault, true},
		"local cluster":    {"127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", "advertise=127.0.0.1:4", 3, leaveByDefault, false},
	} {
		s, err := ParseURL("raft://:" + escapedSecret + "x@" + c.hosts + "?dir=d&" + c.query)
		if err != nil || s.Stay || s.departure != c.want {
			t.Errorf("%s: Stay is %v and the departure is %v, want false and %v; error: %v", name, s.Stay, s.departure, c.want, err)
		}

		var log strings.Builder
		servers := slices.Repeat([]hraft.Server{{Suffrage: hraft.Voter}}, c.voters)
		warnOfShrinking(slog.New(slog.NewTextHandler(&log, nil)), &s, servers)
		if strings.Contains(log.String(), "from three voters to one") != c.warns {
			t.Errorf("%s: the log is %q, want a warning: %t", name, log.String(), c.warns)
		}
	}
}

func TestListedMemberStaysOnlyAmongThreeVoters(t *testing.T) {
	for members, voters := range map[int]int{2: 1, 3: 3} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.base.departure = stayIfPossible
			c.awaitVoters(c.grow(members).mem[0], voters, members-voters)
			if err := c.mem[0].Close(); err != nil {
				t.Fatal(err)
			}
			if err := createOnce(t, c.mem[1], time.Minute, "after"); err != nil {
				t.Fatalf("a write after one of %d members has stopped: %v", members, err)
			}
			if got := len(c.mem[1].node.voters()); got != voters {
				t.Errorf("%d members left %d voters, want %d", members, got, voters)
			}
		})
	}
}

func listedMembers(n int) []Settings {
	return slices.Repeat([]Settings{{departure: stayIfPossible}}, n)
}

// A runCounter counts the calls of a slow handler, by fire time.
type runCounter struct {
	mu    sync.Mutex
	calls map[string]int
}

func (c *runCounter) work(ctx context.Context, run core.Run) error {
	c.mu.Lock()
	c.calls[fmt.Sprint(run.Trigger)]++
	c.mu.Unlock()
	ctxtime.Sleep(ctx, 2500*time.Millisecond)
	return ctx.Err()
}

// keepsOutcomes starts a fleet in which each pod is nearly always running a job, and calls stop,
// which must stop all pods. After a restart, the store must have one success for each handler call.
func keepsOutcomes(t *testing.T, members []Settings, stop func(*embeddedFleet)) {
	t.Helper()
	counter := &runCounter{calls: map[string]int{}}
	f := startEmbedded(t, members, counter.work)
	for i, pod := range f.pods {
		job := core.Job{ID: fmt.Sprint("job", i), Handler: "work", Queue: fmt.Sprint("q", i), Schedule: core.Every(3 * time.Second)}
		if err := pod.Put(t.Context(), job); err != nil {
			t.Error(err)
		}
	}
	ctxtime.Sleep(t.Context(), 5*time.Second)
	stop(f)
	f.stopAll(0)

	f.start(counter.work)
	defer f.stopAll(0)
	for i := range f.pods {
		if err := f.pods[0].Pause(t.Context(), fmt.Sprint("job", i), "", time.Time{}); err != nil {
			t.Error(err)
		}
	}
	ctxtime.Sleep(t.Context(), 5*time.Second)
	succeeded := 0
	for i := range f.pods {
		job, err := f.pods[0].Job(t.Context(), fmt.Sprint("job", i))
		if err != nil {
			t.Error(err)
		}
		succeeded += int(job.Counts.Succeeded)
	}

	counter.mu.Lock()
	defer counter.mu.Unlock()
	for run, calls := range counter.calls {
		if calls != 1 {
			t.Errorf("%s ran %d times", run, calls)
		}
	}
	if succeeded == 0 || succeeded != len(counter.calls) {
		t.Errorf("the store has %d successes for %d runs", succeeded, len(counter.calls))
	}
}

func TestHeavy_StoppingMembersOneByOneKeepsOutcomes(t *testing.T) {
	for name, members := range map[string][]Settings{
		"three listed":           listedMembers(3),
		"an unlisted second pod": {{departure: stayIfPossible}, {}, {departure: stayIfPossible}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				keepsOutcomes(t, members, func(f *embeddedFleet) {
					for _, i := range []int{0, 1, clientPod, 2} {
						start := time.Now()
						f.stop[i]()
						if took := time.Since(start); took > 10*time.Second { // the default timeout of docker stop
							t.Errorf("stopping pod %d took %v", i, took)
						}
						ctxtime.Sleep(t.Context(), 4*time.Second)
					}
				})
			})
		})
	}
}

// One voter has stopped, and the two others stop together, so only the standby can take over.
func TestHeavy_StandbyOutlivesAllVoters(t *testing.T) {
	for name, member := range map[string]Settings{"listed": {departure: stayIfPossible}, "leaving": {departure: leaveOnRequest}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				keepsOutcomes(t, slices.Repeat([]Settings{member}, 4), func(f *embeddedFleet) {
					var stopping sync.WaitGroup
					for n, voter := range f.stores[0].node.voters() {
						i := slices.IndexFunc(f.stores, func(s *Store) bool { return s.node.id() == voter.ID })
						stopping.Go(f.stop[i])
						if n == 0 {
							stopping.Wait()
						}
					}
					stopping.Wait()
					ctxtime.Sleep(t.Context(), 10*time.Second)
				})
			})
		})
	}
}

// The second voter stops while the first is deciding. Whatever each of them sees, the third must
// keep a quorum.
func TestHeavy_TwoVotersStopAtOnce(t *testing.T) {
	for _, second := range []departure{stayIfPossible, leaveByDefault} {
		for step := range 8 {
			bubble.Test(t, func(t *testing.T) {
				network := &slowNetwork{Network: testutil.NewPipeNetwork(), rate: 100_000} // a ping takes about a millisecond
				f := startEmbeddedOn(t, network, []Settings{{departure: stayIfPossible}, {departure: stayIfPossible}, {departure: second}}, slowWork)
				defer f.stopAll(0)
				f.stop[clientPod]()
				var stopping sync.WaitGroup
				stopping.Go(f.stop[1])
				ctxtime.Sleep(t.Context(), time.Duration(step)*time.Millisecond)
				stopping.Go(f.stop[2])
				stopping.Wait()
				if err := createOnce(t, f.stores[0], time.Minute, "after"); err != nil || len(f.stores[0].node.voters()) != 1 {
					t.Errorf("step %d: the voters are %v, and a write returns %v", step, f.stores[0].node.voters(), err)
				}
			})
		}
	}
}

func TestVoterLeavesWhileAClientDrains(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, listedMembers(3), slowWork)
		defer f.stopAll(0)
		f.runOn(clientPod)
		var client sync.WaitGroup
		defer client.Wait()
		client.Go(f.stop[clientPod])
		f.stop[0]()
		start := time.Now()
		f.stop[1]()
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("stopping the second voter took %v", took)
		}
	})
}

func TestOverlappingRestartsKeepThreeVoters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, listedMembers(3), slowWork)
		defer f.stopAll(0)
		f.stop[0]()
		var second sync.WaitGroup
		second.Go(f.stop[1])
		ctxtime.Sleep(t.Context(), holdForSignal/2)
		f.startPod(0, slowWork)
		second.Wait()
		if got := len(f.stores[2].node.voters()); got != 3 {
			t.Errorf("the cluster has %d voters, want 3", got)
		}
	})
}

func TestStoppingListedMembersAtOnceKeepsThreeVoters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, listedMembers(3), slowWork)
		f.runOn(2)
		f.stopAll(time.Second)

		var majority sync.WaitGroup // it lacks the member that has stopped last
		majority.Go(func() { f.startPod(0, slowWork) })
		majority.Go(func() { f.startPod(1, slowWork) })
		majority.Wait()
		defer f.stopAll(0)
		if job, err := f.pods[0].Job(t.Context(), "work"); err != nil || job.Counts.Succeeded != 1 {
			t.Errorf("counts after the restart: %+v, %v; want one success", job.Counts, err)
		}
	})
}

// The members stop in a random order. Each gets its signal after a random delay, and in half of the
// cases only after the previous member has stopped. The client stops before the last member.
func TestHeavy_RandomStopsKeepOutcomes(t *testing.T) {
	for seed := range *stopSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			members := listedMembers(3 + random.IntN(3))
			for i := range members {
				if random.IntN(4) == 0 {
					members[i].departure = leaveByDefault
				}
			}
			order := slices.Insert(random.Perm(len(members)), random.IntN(len(members)), len(members))
			t.Log("order:", order)

			bubble.Test(t, func(t *testing.T) {
				keepsOutcomes(t, members, func(f *embeddedFleet) {
					var signalled sync.WaitGroup
					for _, i := range order {
						signalled.Go(f.stop[i])
						if random.IntN(2) == 0 {
							f.stop[i]()
						}
						ctxtime.Sleep(t.Context(), time.Duration(random.IntN(2)*random.IntN(12_000))*time.Millisecond)
					}
					signalled.Wait()
				})
			})
		})
	}
}
