package maintenancecmd

import (
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// A pod that disappears during a drain may have left its programs running, unless it was idle or shut
// down gracefully.
func TestDrainNoticesLostPods(t *testing.T) {
	t.Parallel()
	queues, x := []string{"q"}, &target{Queues: []string{""}}
	waiting, _ := x.classify([]core.Pod{
		{Name: "busy", Session: "1", Queues: queues, Held: queues, Finishing: queues},
		{Name: "stalled", Session: "2", Queues: queues},
		{Name: "idle", Session: "3", Queues: queues, Held: queues},
		{Name: "stopping", Session: "4", Queues: queues, Held: queues, Finishing: queues, Draining: true},
	}, true)
	if _, gone := x.classify(nil, true); len(waiting) != 3 || !slices.Equal(gone, []string{"busy", "stalled"}) {
		t.Errorf("waiting for %v, and then lost %v", waiting, gone)
	}
}

func TestDrainWaitsForTheRunsThatAreHeldBack(t *testing.T) {
	t.Parallel()
	queues := []string{"q"}
	pods := []core.Pod{
		{Name: "heartbeat", Session: "1", Queues: queues, Held: queues, Cordoned: true, Running: 1},
		{Name: "delivery", Session: "2", Queues: queues, Held: queues, Cordoned: true, Finishing: queues},
	}
	for _, scope := range []admintype.HoldScope{{Queues: []string{""}}, {Queues: queues}, {Pods: []string{"heartbeat", "delivery"}}} {
		x := &target{HoldScope: scope}
		waiting, _ := x.classify(pods, true)
		if !slices.Equal(waiting, []string{"delivery (has runs in progress)"}) {
			t.Errorf("%+v: waiting for %v", scope, waiting)
		}
	}
}
