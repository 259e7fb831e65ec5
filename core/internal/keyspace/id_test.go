package keyspace

import "testing"

func TestTaskIDsFillTheStripesInRuns(t *testing.T) {
	var ids TaskIDs
	counts := map[int]int{}
	changes, previous := 0, -1
	for range DefaultStripes * taskRun {
		stripe := StripeOf("job/send~"+ids.Next("job/send~", 1e15), DefaultStripes)
		counts[stripe]++
		if stripe != previous {
			changes++
		}
		previous = stripe
	}
	// About one ID in ten million finds no suffix for its stripe, and interrupts a run.
	if len(counts) != DefaultStripes || changes > DefaultStripes+2 {
		t.Errorf("the stripe changed %d times: %v", changes, counts)
	}
}
