package duty

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestTurns(t *testing.T) {
	const second = time.Second
	for _, c := range []struct {
		name        string
		duty        Duty
		takes, next time.Duration
		wakes       bool  // at 12 seconds, when the pod also starts to claim
		want        []int // the seconds in which the rounds begin
	}{
		{name: "interval", duty: Duty{On: EveryPod}, want: []int{10, 20, 30}},
		{name: "at start", duty: Duty{On: EveryPod, AtStart: true}, want: []int{0, 10, 20, 30}},
		{name: "slow rounds do not overlap", duty: Duty{On: EveryPod}, takes: 11 * second, want: []int{10, 31}},
		{name: "a round sets the next delay", duty: Duty{On: EveryPod}, next: 8 * second, want: []int{10, 18, 26, 34}},
		{name: "wake", duty: Duty{On: EveryPod, WakeDelay: second}, wakes: true, want: []int{10, 13, 23, 33}},
		{name: "wake during a round", duty: Duty{On: EveryPod}, takes: 5 * second, wakes: true, want: []int{10, 15, 30}},
		{name: "the rule skips a round", duty: Duty{On: ClaimingPods}, want: []int{20, 30}},
	} {
		bubble.Test(t, func(t *testing.T) {
			start := time.Now()
			runner := NewRunner(t.Context(), func() Status { return Status{Claiming: time.Since(start) >= 12*second} })
			var got []int
			wake := make(chan struct{}, 1)
			c.duty.Interval = 10 * second
			c.duty.Wake = wake
			c.duty.Run = func(context.Context) time.Duration {
				began := int(time.Since(start) / second)
				time.Sleep(c.takes)
				got = append(got, began) // at the end, to show that Stop waits
				return c.next
			}
			runner.Start(c.duty)
			time.Sleep(12 * second)
			if c.wakes {
				clock.Signal(wake)
			}
			time.Sleep(23 * second)
			runner.Stop()
			rounds := len(got)
			runner.Start(c.duty)
			time.Sleep(time.Minute)
			if !slices.Equal(got, c.want) || rounds != len(got) {
				t.Errorf("%s: rounds began at %v, and %d had ended when Stop returned; want %v", c.name, got, rounds, c.want)
			}
		})
	}
}

func TestOnePod(t *testing.T) {
	rule := OnePod(func(i *fleet.Info) bool { return i.ArchivesAudit }, func(i *fleet.Info) bool { return !i.Draining })
	draining, plain, archiving := fleet.Info{Draining: true}, fleet.Info{}, fleet.Info{ArchivesAudit: true}
	for want, pods := range map[string][]fleet.Info{
		"":  {draining, draining},
		"1": {draining, plain, plain},
		"2": {draining, plain, archiving, archiving},
	} {
		view := &fleet.View{}
		for i, info := range pods {
			view.All = append(view.All, &fleet.Peer{ID: strconv.Itoa(i), Status: info})
		}
		for _, peer := range view.All {
			if got := rule(Status{Session: peer.ID, Claiming: true, View: view}); got != (peer.ID == want) {
				t.Errorf("pod %s of %d is selected: %t, want only pod %q", peer.ID, len(pods), got, want)
			}
			if rule(Status{Session: peer.ID, View: view}) {
				t.Errorf("pod %s is selected although it is not claiming", peer.ID)
			}
		}
	}
}
