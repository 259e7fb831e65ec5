package storage

import (
	"errors"
	"testing"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// An in-memory disk keeps its contents after Close, and the old stores stop working.
func TestMemoryDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, m := NewMemory("m1"), &countingFSM{}
		if fresh, err := d.IsEmpty(); !fresh || err != nil {
			t.Errorf("fresh is %v, %v", fresh, err)
		}
		for range 3 {
			s := startSingleNode(t, d, "a:1", m)
			s.apply(t, 50, 100)
			if err := s.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			s.apply(t, 50, 100)
			s.stop(t)
			old := []any{d.LogStore(), d.StableStore(), d.SnapshotStore()}
			mustClose(t, d)
			useClosed(t, old)
			want := m
			m = &countingFSM{}
			s = startSingleNode(t, d, "a:1", m)
			if *stateOf(m) != *stateOf(want) {
				t.Errorf("%+v, not %+v", stateOf(m), stateOf(want))
			}
			s.stop(t)
			mustClose(t, d)
		}
		if identity := d.Identity(); identity != (membership.Identity{ID: "m1", Cluster: "cluster0"}) {
			t.Errorf("identity is %+v", identity)
		}
		if fresh, err := NewMemory("m2").IsEmpty(); !fresh || err != nil {
			t.Errorf("a new disk is not fresh: %v", err)
		}
	})
}

func stateOf(m *countingFSM) *[2]uint64 {
	count, sum := m.get()
	return &[2]uint64{count, uint64(sum)}
}

func useClosed(t *testing.T, stores []any) {
	t.Helper()
	logs, stable, snapshots := stores[0].(hraft.LogStore), stores[1].(hraft.StableStore), stores[2].(hraft.SnapshotStore)
	_, e1 := logs.FirstIndex()
	_, e2 := logs.LastIndex()
	_, e3 := stable.Get([]byte("x"))
	_, e4 := stable.GetUint64([]byte("x"))
	_, e5 := snapshots.List()
	_, _, e6 := snapshots.Open("x")
	_, e7 := snapshots.Create(1, 1, 1, hraft.Configuration{}, 1, nil)
	for i, err := range []error{
		e1, e2, e3, e4, e5, e6, e7, logs.GetLog(1, &hraft.Log{}), logs.StoreLog(&hraft.Log{Index: 1000}), logs.DeleteRange(1, 5),
		stable.Set([]byte("x"), nil), stable.SetUint64([]byte("x"), 1),
	} {
		if !errors.Is(err, errDiskClosed) {
			t.Errorf("use %d of a closed disk: %v", i, err)
		}
	}
}

// Canceling a snapshot keeps the previous one.
func TestMemorySnapshotCanceled(t *testing.T) {
	d := NewMemory("m1")
	write := func(index uint64, finish func(hraft.SnapshotSink) error) {
		sink, err := d.SnapshotStore().Create(hraft.SnapshotVersionMax, index, 1, singleVoterConfig("m1", "a:1"), 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write([]byte("content")); err != nil {
			t.Fatal(err)
		}
		if err := finish(sink); err != nil {
			t.Fatal(err)
		}
	}
	write(5, hraft.SnapshotSink.Close)
	write(9, hraft.SnapshotSink.Cancel)
	list, err := d.SnapshotStore().List()
	if err != nil || len(list) != 1 || list[0].Index != 5 || list[0].Size != 7 {
		t.Errorf("snapshots are %+v, %v", list, err)
	}
}
