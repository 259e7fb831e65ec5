package redis

import (
	"testing"
	"time"
)

func TestReplicaSet(t *testing.T) {
	const ms = time.Millisecond
	type wait struct {
		at           time.Duration
		asked, acked int
		want         verdict
	}
	// missed returns a WAIT for two replicas in each second up to last, which only acked replicas answer.
	missed := func(first, last time.Duration, acked int) (waits []wait) {
		for at := first; at <= last; at += time.Second {
			waits = append(waits, wait{at, 2, acked, verdict{ask: 2}})
		}
		return waits
	}
	confirmed := verdict{confirmed: true}
	for name, tc := range map[string]struct {
		inSync, online int
		waits          []wait
	}{
		"no replica":    {0, 0, []wait{{0, 0, 0, confirmed}}},
		"all in sync":   {2, 2, []wait{{0, 2, 2, confirmed}}},
		"asked too few": {2, 2, []wait{{0, 0, 0, verdict{ask: 2}}, {10 * time.Second, 1, 1, verdict{ask: 2}}}},
		"a replica is dropped after the grace period": {2, 1, append(missed(0, 4000*ms, 1),
			wait{5000 * ms, 2, 1, verdict{ask: 1, store: true}}, wait{5001 * ms, 1, 1, confirmed})},
		"a second failure gets its own grace period": {2, 0, append(missed(0, 4000*ms, 1),
			wait{5000 * ms, 2, 0, verdict{ask: 1, store: true}}, wait{5500 * ms, 1, 0, verdict{ask: 1}})},
		"a timely write ends the shortfall": {2, 2, append(append(missed(0, 4000*ms, 1),
			wait{4500 * ms, 2, 2, confirmed}), missed(5000*ms, 9000*ms, 1)...)},
		"an old shortfall does not shorten the grace period": {2, 2, append(missed(0, 4000*ms, 1), missed(time.Hour, time.Hour+4000*ms, 1)...)},
		"a new replica is tried and counted": {1, 2, []wait{
			{0, 1, 1, verdict{confirmed: true, ask: 2, trial: true}}, {ms, 2, 2, verdict{confirmed: true, ask: 2, store: true}},
		}},
		"a slow replica is tried rarely": {1, 2, []wait{
			{0, 1, 1, verdict{confirmed: true, ask: 2, trial: true}},
			{500 * ms, 2, 1, confirmed},
			{4000 * ms, 1, 1, confirmed},
			{5000 * ms, 1, 1, verdict{confirmed: true, ask: 2, trial: true}},
		}},
	} {
		var r replicaSet
		r.reviewed(tc.inSync, tc.online, epochDay)
		for _, w := range tc.waits {
			if got := r.judge(waitResult{asked: w.asked, acked: w.acked}, epochDay.Add(w.at)); got != w.want {
				t.Errorf("%s: at %v, %d of %d: got %+v, want %+v", name, w.at, w.acked, w.asked, got, w.want)
			}
		}
	}
}

// secondsUntilDrop returns how long the same result must repeat until r lowers its number, or -1.
func secondsUntilDrop(r *replicaSet, result waitResult, from time.Time) int {
	for second := range 20 {
		if r.judge(result, from.Add(time.Duration(second)*time.Second)).store {
			return second
		}
	}
	return -1
}

func TestLastReplicaFailsWhileAnotherClientDropsTheFirst(t *testing.T) {
	var r replicaSet
	r.reviewed(2, 1, epochDay)
	r.judge(waitResult{asked: 2, acked: 1}, epochDay)
	r.stored(1)
	if got := secondsUntilDrop(&r, waitResult{asked: 1}, epochDay.Add(time.Second)); got != 5 {
		t.Errorf("the replica was dropped after %d s, want 5", got)
	}
}

func TestShortDeadlinesDropOnlyAnAbsentReplica(t *testing.T) {
	for online, want := range []int{5, -1} {
		var r replicaSet
		r.reviewed(1, online, epochDay)
		if got := secondsUntilDrop(&r, waitResult{asked: 1, hurried: true}, epochDay); got != want {
			t.Errorf("with %d online, the replica was dropped after %d s, want %d", online, got, want)
		}
	}
}

func TestDeniedWaitIsTriedAgain(t *testing.T) {
	var r replicaSet
	r.reviewed(1, 1, epochDay)
	r.waitDenied(epochDay)
	for after, want := range map[time.Duration]int{time.Second: 0, time.Minute: 1} {
		if got, _ := r.required(epochDay.Add(after)); got != want {
			t.Errorf("after %v, a write waits for %d replicas, want %d", after, got, want)
		}
	}
}

func TestCountOnline(t *testing.T) {
	info := parseInfo("connected_slaves:3\r\nslave0:ip=a,port=1,state=online,offset=9,lag=1\r\n" +
		"slave1:ip=b,port=1,state=wait_bgsave,offset=0,lag=0\r\nslave2:ip=c,port=1,state=online,offset=2,lag=30\r\n")
	if got := countOnline(info); got != 1 {
		t.Errorf("%d replicas are online, want 1", got)
	}
}
