package faults_test

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestCheckPartitionClaims verifies that checkPartitionClaims detects claims made by partitioned
// pods.
func TestCheckPartitionClaims(t *testing.T) {
	begin := time.Unix(1_800_000_000, 0)
	at := func(ms int) time.Time { return begin.Add(time.Duration(ms) * time.Millisecond) }
	execution := func(pod string, claimed, started int) evidence.Record {
		return evidence.Record{Pod: pod, Token: uint64(at(claimed).UnixMicro()), Start: at(started)}
	}
	majority := execution("c", 500, 600)
	for _, tc := range []struct {
		name string
		off  []int
		all  []evidence.Record
		want bool // whether the check should pass
	}{
		{"claimed before the partition", []int{0, 1}, []evidence.Record{majority, execution("a", -10, 300)}, true},
		{"abandoned, then claimed after the partition", []int{0, 1}, []evidence.Record{majority, execution("a", 500, 1001)}, true},
		{"claimed during the partition", []int{0, 1}, []evidence.Record{majority, execution("b", 1, 300)}, false},
		{"the majority claimed nothing", []int{0, 1}, []evidence.Record{execution("c", -10, 300), execution("c", 1001, 1002)}, false},
		{"no majority", []int{0, 1, 2}, []evidence.Record{execution("c", -10, 300)}, true},
		{"no majority, and a claim", []int{0, 1, 2}, []evidence.Record{majority}, false},
	} {
		s := &testEnv{pods: []*proctest.Pod{{Name: "a"}, {Name: "b"}, {Name: "c"}}, off: tc.off, cut: at(0), heal: at(1000)}
		if err := s.checkPartitionClaims(tc.all); (err == nil) != tc.want {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}

// TestCompareDigests verifies that compareDigests detects Raft members whose tables differ.
func TestCompareDigests(t *testing.T) {
	one, other := raft.Digest{ID: "a", Index: 7, Hash: "h"}, raft.Digest{ID: "b", Index: 7, Hash: "h"}
	for _, tc := range []struct {
		name  string
		other func(d *raft.Digest)
		want  bool
	}{
		{"identical", func(*raft.Digest) {}, true},
		{"different hash", func(d *raft.Digest) { d.Hash = "g" }, false},
		{"different index", func(d *raft.Digest) { d.Index = 8 }, false},
		{"no response", func(d *raft.Digest) { *d = raft.Digest{ID: "b", Error: "silent"} }, false},
	} {
		d := other
		tc.other(&d)
		if err := compareDigests([]raft.Digest{one, d}, 2); (err == nil) != tc.want {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
	if compareDigests([]raft.Digest{one, other}, 3) == nil || compareDigests(nil, 1) == nil {
		t.Error("a missing member was not detected")
	}
}

// TestCompareHashes verifies that compareHashes detects etcd members whose data differs.
func TestCompareHashes(t *testing.T) {
	for _, tc := range []struct {
		name string
		hash uint32
		from int64
		want bool
	}{
		{"identical", 7, 3, true},
		{"different hash", 8, 3, false},
		{"different compact revision", 7, 4, false},
	} {
		both := []*clientv3.HashKVResponse{{Hash: 7, CompactRevision: 3}, {Hash: tc.hash, CompactRevision: tc.from}}
		if err := compareHashes(both); (err == nil) != tc.want {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}

// TestCheckNoStarts verifies that checkNoStarts reports only the handlers that started while the
// pods had to stop.
func TestCheckNoStarts(t *testing.T) {
	begin := time.Unix(1_800_000_000, 0)
	s := &testEnv{cut: begin, heal: begin.Add(time.Second)}
	for ms, want := range map[int]bool{-1: true, 1: false, 999: false, 1001: true} {
		all := []evidence.Record{{Pod: "a", Start: begin.Add(time.Duration(ms) * time.Millisecond)}}
		if err := s.checkNoStarts(all); (err == nil) != want {
			t.Errorf("started at %d ms: %v", ms, err)
		}
	}
}

// TestLongestGap covers gaps at the start, in the middle and at the end of the period.
func TestLongestGap(t *testing.T) {
	begin := time.Unix(1_800_000_000, 0)
	at := func(s int) time.Time { return begin.Add(time.Duration(s) * time.Second) }
	for _, tc := range []struct {
		name   string
		starts []int
		want   time.Duration
	}{
		{"none", nil, 10 * time.Second},
		{"at the start", []int{-1, 4, 5, 9, 11}, 4 * time.Second},
		{"in the middle", []int{8, 1, 2}, 6 * time.Second},
		{"at the end", []int{1, 3}, 7 * time.Second},
	} {
		var all []evidence.Record
		for _, s := range tc.starts {
			all = append(all, evidence.Record{Start: at(s)})
		}
		if got := longestGap(all, at(0), at(10)); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}
