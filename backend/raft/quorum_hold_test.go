package raft

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// clientPod is the index of the client in a fleet of three members.
const clientPod = 3

func threeMembers(stay bool) []Settings { return slices.Repeat([]Settings{{Stay: stay}}, clientPod) }

func (f *embeddedFleet) runOn(i int) {
	job := core.Job{ID: "work", Queue: fmt.Sprint("q", i), Schedule: core.At(time.Now().Add(time.Second))}
	if err := f.pods[i].Put(f.t.Context(), job); err != nil {
		f.t.Error(err)
	}
	ctxtime.Sleep(f.t.Context(), 2*time.Second)
}

func slowWork(ctx context.Context, _ core.Run) error {
	ctxtime.Sleep(ctx, 14*time.Second)
	return ctx.Err()
}

func TestHeavy_StoppingAllMembersKeepsOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		stay bool
		busy int
		gap  time.Duration
	}{
		"stay, busy founder": {true, 0, 0},
		"stay, busy client":  {true, clientPod, 0},
		"stay, staggered":    {true, 2, 4 * time.Second},
		"leave, busy member": {false, 2, 0},
		"leave, busy client": {false, clientPod, 0},
		"leave, staggered":   {false, clientPod, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := startEmbedded(t, threeMembers(c.stay), slowWork)
				f.runOn(c.busy)
				f.stopAll(c.gap)
				f.start(func(context.Context, core.Run) error {
					t.Error("the job ran again")
					return nil
				})
				if job, err := f.pods[0].Job(t.Context(), "work"); err != nil || job.Counts.Succeeded != 1 {
					t.Errorf("counts after the restart: %+v, %v; want one success", job.Counts, err)
				}
				f.stopAll(0)
			})
		})
	}
}

// The first member stops without waiting. The second waits for the running job, and then stops
// although the other pods keep serving.
func TestOnlyAPivotalMemberWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, threeMembers(true), slowWork)
		f.runOn(2)
		start := time.Now()
		f.stop[0]()
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("stopping one of three members took %v", took)
		}
		f.stop[1]()
		f.stopAll(0)
	})
}

func TestIdlePodIsNamedWhenTheQuorumEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, threeMembers(true), slowWork)
		defer f.stopAll(0)
		store, err := New(t.Context(), f.settings[clientPod])
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		sessions, err := store.Sessions(t.Context())
		pods := podWatch{start: time.Now().Add(-holdForSignal), forSignal: holdForSignal, heartbeats: map[string]heartbeat{}}
		if waiting, overdue := pods.dependents(sessions, 3, holdForRuns); err != nil || len(waiting) != 0 || len(overdue) != len(f.pods) {
			t.Errorf("the member waits for %q and warns about %q (%v), want a warning about all pods", waiting, overdue, err)
		}
	})
}
