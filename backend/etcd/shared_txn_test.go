package etcd

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// movesOf returns simple updates that advance each record's due time by the given duration.
func movesOf(recs []core.Record, by time.Duration) []core.Op {
	ops := make([]core.Op, len(recs))
	for i, r := range recs {
		r.Spec = nil
		ops[i] = core.Op{Old: r, New: r}
		ops[i].New.Due = r.Due.Add(by)
	}
	return ops
}

// TestSharedTransactions checks that a conflict in a shared transaction does not prevent the other
// updates from being applied.
func TestSharedTransactions(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	const n = 3*maxShared + 1
	_, recs := apply(t, s, creations("a", n, 10))
	if txns, moved := apply(t, s, movesOf(recs, time.Second)); txns != 1 {
		t.Errorf("%d moves took %d transactions, want 1", n, txns)
	} else {
		recs = moved
	}
	ops := movesOf(recs, time.Second)
	refused := []int{maxShared + 2, n - 1}
	for _, i := range refused {
		ops[i].Old.Version--
	}
	a, err := s.Apply(t.Context(), ops)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range a.Results {
		if !slices.Contains(refused, i) {
			if r.Err != nil || r.Version <= recs[i].Version {
				t.Errorf("move %d: version %d after %d, %v", i, r.Version, recs[i].Version, r.Err)
			}
			continue
		}
		if !errors.Is(r.Err, core.ErrConflict) || r.Current.Version != recs[i].Version || !r.Current.Due.Equal(recs[i].Due) {
			t.Errorf("move %d of an old version: %+v, want a conflict with %+v", i, r, recs[i])
		}
	}
	due, err := s.Due(t.Context(), core.DueQuery{Queue: "q", Stripes: stripes(64), From: time.Unix(0, 0), To: recs[0].Due.Add(time.Hour), Limit: 1000})
	if err != nil || len(due) != n {
		t.Errorf("%d records are due, want %d: %v", len(due), n, err)
	}
}

func stripes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// BenchmarkMoves claims and completes jobs through Apply. Metrics in "us" are microseconds of CPU
// time.
func BenchmarkMoves(b *testing.B) {
	e := etcdtest.Start(b, etcdtest.Options{})
	s, err := tryOpen(b.Context(), e.URL(""))
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close() //nolint:errcheck // no writes are in progress
	const batch = 256
	a, err := s.Apply(b.Context(), creations("team/report", batch, benchState))
	if err != nil {
		b.Fatal(err)
	}
	recs := make([]core.Record, batch)
	for i, op := range creations("team/report", batch, benchState) {
		recs[i] = op.New
		recs[i].Key, recs[i].Stripe, recs[i].Version = op.Old.Key, op.Old.Stripe, a.Results[i].Version
	}
	client, server := ownCPU(b), cpuOf(b, e.Members[0].Pid())
	b.ResetTimer()
	moves := 0
	for claim := true; moves < b.N; claim = !claim {
		by := time.Duration(0)
		if claim {
			by = time.Second
		}
		ops := movesOf(recs, by)
		a, err := s.Apply(b.Context(), ops)
		if err != nil {
			b.Fatal(err)
		}
		for i, r := range a.Results {
			if r.Err != nil {
				b.Fatal(r.Err)
			}
			recs[i].Due, recs[i].Version = ops[i].New.Due, r.Version
		}
		moves += batch
	}
	b.StopTimer()
	b.ReportMetric(float64((ownCPU(b)-client).Microseconds())/float64(moves), "client-us/move")
	b.ReportMetric(float64((cpuOf(b, e.Members[0].Pid())-server).Microseconds())/float64(moves), "server-us/move")
}
