package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/iotest"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
)

// withChecksum appends the checksum of an entry.
func withChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

// random appends a random entry: a batch, an adoption, a recovery, a verification or a
// configuration.
func (h *logBuilder) random(rnd *rand.Rand) *hraft.Log {
	switch rnd.IntN(20) {
	case 0:
		return h.add(codec.KindAdopt, codec.AppendAdopt(nil, fmt.Sprint("a", rnd.IntN(30)), []string{"lost"}))
	case 1:
		return h.add(codec.KindBootstrap, codec.AppendBootstrap(nil, "c", fmt.Sprint("f", rnd.IntN(30))))
	case 2, 3:
		return h.add(codec.KindVerify, nil)
	case 4:
		return h.raw(hraft.LogConfiguration, nil)
	case 5:
		return h.send(codec.Position{Epoch: fmt.Sprint("a", rnd.IntN(30)), Index: rnd.Uint64N(200)}, put("refused", 0))
	}
	h.clock += rnd.Int64N(4e6) - 1e6
	var ops []core.Op
	for _, i := range rnd.Perm(40)[:rnd.IntN(12)] {
		op := put(fmt.Sprint("key ", i), 0)
		op.Delete = rnd.IntN(4) == 0
		op.New.Due = noon.Add(time.Duration(rnd.IntN(1000)) * time.Second)
		op.New.Queue = fmt.Sprint("q", rnd.IntN(3))
		op.History = []core.Entry{{Slot: rnd.IntN(3), Time: noon.Add(time.Duration(rnd.IntN(1000)) * time.Second), Incident: rnd.IntN(2) == 0}}
		ops = append(ops, op)
	}
	return h.send(codec.Position{}, ops...)
}

// matchVersions sets the versions in a batch to the FSM's current versions, so that most operations
// succeed.
func (f *fixture) matchVersions(t *testing.T, l *hraft.Log) {
	t.Helper()
	k, clock, body, err := codec.DecodeEntry(l.Data)
	if l.Type != hraft.LogCommand || k != codec.KindBatch {
		return
	}
	known, ops, err2 := codec.DecodeCompressedBatch(body)
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	for i := range ops {
		recs, err := f.Query(core.GetQuery{Keys: []string{ops[i].Old.Key}}, (*table.Table).Get)
		if err != nil {
			t.Fatal(err)
		}
		ops[i].Old.Version = recs[0].Version
	}
	l.Data = codec.AppendEntry(nil, k, clock, codec.CompressBatch(known, ops))
}

// A memorySink is an in-memory snapshot sink.
type memorySink struct {
	bytes.Buffer

	closed, cancelled bool
	fail              error
}

func (s *memorySink) Write(b []byte) (int, error) {
	if s.fail != nil {
		return 0, s.fail
	}
	return s.Buffer.Write(b)
}

func (s *memorySink) Close() error { s.closed = true; return nil }

func (s *memorySink) Cancel() error { s.cancelled = true; return nil }

func (*memorySink) ID() string { return "" }

// snapshotOf returns an encoded snapshot of m.
func snapshotOf(t testing.TB, m *FSM) []byte {
	t.Helper()
	snap, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Release()
	var s memorySink
	if err := snap.Persist(&s); err != nil || !s.closed || s.cancelled {
		t.Fatalf("persisted: error %v, %+v", err, &s)
	}
	return s.Bytes()
}

// restoredFrom returns an FSM restored from a snapshot.
func restoredFrom(t testing.TB, snapshot []byte) *FSM {
	t.Helper()
	m := New(func(err error) { t.Error(err) })
	if err := m.Restore(io.NopCloser(bytes.NewReader(snapshot))); err != nil {
		t.Fatal(err)
	}
	return m
}

// TestFSMIsDeterministic applies the same random entries to three FSMs: one at a time, in batches,
// and with snapshot restores in between. All results, snapshots and hashes must be equal.
func TestFSMIsDeterministic(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		rnd := rand.New(rand.NewPCG(seed, seed))
		f := newFixture(t)
		pieces, restored := New(func(err error) { t.Error(err) }), New(func(err error) { t.Error(err) })
		pieces.ApplyBatch(f.logs)
		restored.ApplyBatch(f.logs)
		var waiting []*hraft.Log
		var results []any
		for len(f.logs) < 150 {
			l := f.random(rnd)
			f.matchVersions(t, l)
			a := f.ApplyBatch([]*hraft.Log{l})
			waiting, results = append(waiting, l), append(results, a...)
			if rnd.IntN(10) == 0 {
				restored = restoredFrom(t, snapshotOf(t, restored))
			}
			if b := restored.ApplyBatch([]*hraft.Log{l}); !reflect.DeepEqual(a, b) {
				t.Fatalf("seed %d, entry %d: answers %+v and %+v", seed, l.Index, a[0], b[0])
			}
			if rnd.IntN(5) > 0 {
				continue
			}
			if b := pieces.ApplyBatch(waiting); !reflect.DeepEqual(results, b) {
				t.Fatalf("seed %d, entry %d: answers differ", seed, l.Index)
			}
			waiting, results = nil, nil
			assertSameFSMs(t, seed, f.FSM, pieces, restored)
		}
		if index, _ := f.LatestHash(); index == 0 || f.RecordCount() == 0 {
			t.Fatalf("seed %d: nothing happened", seed)
		}
	}
}

// assertSameFSMs compares hashes and whole snapshots.
func assertSameFSMs(t *testing.T, seed uint64, one *FSM, others ...*FSM) {
	t.Helper()
	index, hash := one.LatestHash()
	want := snapshotOf(t, one)
	for _, m := range others {
		if i, h := m.LatestHash(); i != index || h != hash {
			t.Fatalf("seed %d: hash %s at %d, want %s at %d", seed, h, i, hash, index)
		}
		if !bytes.Equal(snapshotOf(t, m), want) {
			t.Fatalf("seed %d: snapshots differ", seed)
		}
	}
}

func TestHashCoversStateAtVerifyEntry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	if index, hash := f.LatestHash(); index != 0 || hash != "" {
		t.Errorf("at first %d %q", index, hash)
	}
	f.apply(t, f.send(codec.Position{}, put("a", 0)))
	first := f.add(codec.KindVerify, nil)
	f.apply(t, first)
	f.apply(t, f.send(codec.Position{}, put("b", 0))) // applied before the hash is read
	index, hash := f.LatestHash()
	if index != first.Index || len(hash) != 64 {
		t.Errorf("%d %q, want index %d", index, hash, first.Index)
	}
	other := New(nil)
	other.ApplyBatch(f.logs[:first.Index])
	if _, again := other.LatestHash(); again != hash {
		t.Error("the hash is not that of the state right after the entry")
	}
	f.apply(t, f.add(codec.KindVerify, nil))
	if index, later := f.LatestHash(); index != first.Index+2 || later == hash {
		t.Errorf("the next one: %d %q", index, later)
	}
}

func TestHashIgnoresEarlierVerifications(t *testing.T) {
	t.Parallel()
	one, two := newFixture(t), newFixture(t)
	one.apply(t, one.add(codec.KindVerify, nil))
	two.apply(t, two.send(codec.Position{Epoch: two.meta.epoch, Index: 900})) // this batch is refused and changes nothing
	one.apply(t, one.add(codec.KindVerify, nil))
	two.apply(t, two.add(codec.KindVerify, nil))
	_, a := one.LatestHash()
	if _, b := two.LatestHash(); a != b {
		t.Errorf("hashes %s and %s", a, b)
	}
}

func TestHashCoversAllState(t *testing.T) {
	t.Parallel()
	hash := func(change func(*fixture)) string {
		f := newFixture(t)
		f.apply(t, f.send(codec.Position{}, put("a", 0)))
		change(f)
		f.meta.index = 0
		f.apply(t, f.add(codec.KindVerify, nil))
		_, hash := f.LatestHash()
		return hash
	}
	seen := map[string]string{hash(func(*fixture) {}): "nothing"}
	for name, change := range map[string]func(*fixture){
		"record":  func(f *fixture) { f.apply(t, f.send(codec.Position{}, put("b", 0))) },
		"epoch":   func(f *fixture) { f.meta.epoch = "x" },
		"cluster": func(f *fixture) { f.meta.cluster = "x" },
		"past":    func(f *fixture) { f.meta.pastEpochs = []string{"x"} },
		"refused": func(f *fixture) { f.meta.refusedEpochs = []string{"x"} },
		"follow":  func(f *fixture) { f.meta.adopted = true },
		"now":     func(f *fixture) { f.meta.now += 1e6 },
		"clock":   func(f *fixture) { f.clock += 7 },
	} {
		h := hash(change)
		if seen[h] != "" {
			t.Errorf("%s has the hash of %s", name, seen[h])
		}
		seen[h] = name
	}
}

func TestRestoreReplacesAll(t *testing.T) {
	t.Parallel()
	f, other := newFixture(t), newFixture(t)
	f.apply(t, f.send(codec.Position{}, put("a", 0)))
	f.apply(t, f.add(codec.KindVerify, nil))
	want := snapshotOf(t, f.FSM)
	for range 9 {
		other.random(rand.New(rand.NewPCG(1, 1)))
	}
	other.ApplyBatch(other.logs[2:])
	if err := other.Restore(io.NopCloser(bytes.NewReader(want))); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(snapshotOf(t, other.FSM), want) || other.AppliedIndex() != f.AppliedIndex() {
		t.Errorf("index %d, want %d, or the snapshot differs", other.AppliedIndex(), f.AppliedIndex())
	}
}

func TestRestoreWakesWaiters(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(t, f.send(codec.Position{}, put("a", 0)))
	late := New(nil)
	done := make(chan error)
	go func() { done <- late.WaitApplied(t.Context(), f.AppliedIndex()) }()
	if err := late.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, f.FSM)))); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestRestoreRejectsCorruptSnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(t, f.send(codec.Position{}, put("a", 0)))
	f.apply(t, f.add(codec.KindVerify, nil))
	good := snapshotOf(t, f.FSM)
	m := restoredFrom(t, good)
	try := func(r io.Reader) error { return m.Restore(io.NopCloser(r)) }
	for n := range good {
		if err := try(bytes.NewReader(good[:n])); err == nil {
			t.Fatalf("cut at %d of %d: no error", n, len(good))
		}
		bad := bytes.Clone(good)
		bad[n] ^= 0x11
		if err := try(bytes.NewReader(bad)); err == nil {
			t.Fatalf("byte %d of %d changed: no error", n, len(good))
		}
	}
	newer := bytes.Clone(good)
	newer[len(snapshotMagic)]++
	if err := try(bytes.NewReader(newer)); !errors.Is(err, core.ErrFormat) {
		t.Errorf("a newer format: %v", err)
	}
	disk := errors.New("disk")
	if err := try(io.MultiReader(bytes.NewReader(good[:20]), iotest.ErrReader(disk))); !errors.Is(err, disk) {
		t.Errorf("an unreadable file: %v", err)
	}
	if !bytes.Equal(snapshotOf(t, m), good) {
		t.Error("the machine changed")
	}
}

func TestRestoreRefusesImpossibleClocks(t *testing.T) {
	t.Parallel()
	for clock, possible := range map[int64]bool{-1: false, 0: true, codec.MaxClock: true, codec.MaxClock + 1: false} {
		f := newFixture(t)
		f.meta.now = clock
		err := New(nil).Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, f.FSM))))
		if possible != (err == nil) {
			t.Errorf("clock %d: %v", clock, err)
		}
	}
}

func TestSnapshotIsCancelledOnErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	snap, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	s := memorySink{fail: errors.New("disk")}
	if err := snap.Persist(&s); !errors.Is(err, s.fail) || !s.cancelled || s.closed {
		t.Errorf("error %v, %+v", err, &s)
	}
}

func TestSnapshotIsImmutable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(t, f.send(codec.Position{}, put("a", 0)))
	want := snapshotOf(t, f.FSM)
	snap, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	f.apply(t, f.send(codec.Position{}, put("b", 0)))
	f.apply(t, f.add(codec.KindAdopt, codec.AppendAdopt(nil, "e2", nil)))
	var s memorySink
	if err := snap.Persist(&s); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(s.Bytes(), want) {
		t.Error("the snapshot changed with the machine")
	}
}

func FuzzRestore(f *testing.F) {
	m := New(nil)
	h := logBuilder{clock: noon.UnixMicro()}
	h.add(codec.KindBootstrap, codec.AppendBootstrap(nil, "c", "e"))
	h.send(codec.Position{}, put("a", 0))
	h.add(codec.KindVerify, nil)
	m.ApplyBatch(h.logs)
	f.Add(snapshotOf(f, m))
	f.Fuzz(func(t *testing.T, b []byte) {
		m := New(nil)
		if m.Restore(io.NopCloser(bytes.NewReader(b))) == nil {
			restoredFrom(t, snapshotOf(t, m))
		}
	})
}

// FuzzMetadata fuzzes the metadata decoder directly, because FuzzRestore rarely gets past the
// checksum.
func FuzzMetadata(f *testing.F) {
	f.Add([]byte("\x01c\x01e\x01\x01x\x01\x05\x09\x05\x01h"))
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := decodeMetadata(b)
		if err != nil {
			return
		}
		m := New(nil)
		m.meta = l
		again := restoredFrom(t, snapshotOf(t, m))
		if !bytes.Equal(snapshotOf(t, again), snapshotOf(t, m)) {
			t.Fatalf("%+v became %+v", l, again.meta)
		}
	})
}

// FuzzApply applies an arbitrary body of each kind. The FSM must either halt or produce a snapshot
// that can be restored.
func FuzzApply(f *testing.F) {
	f.Add(byte(codec.KindBootstrap), codec.AppendBootstrap(nil, "c", "e"))
	f.Add(byte(codec.KindBatch), codec.CompressBatch(codec.Position{}, sampleOps()))
	f.Add(byte(codec.KindAdopt), codec.AppendAdopt(nil, "e", []string{"x"}))
	f.Add(byte(codec.KindVerify), []byte{})
	f.Fuzz(func(t *testing.T, k byte, body []byte) {
		var dead error
		m := New(func(err error) { dead = err })
		a := m.Apply(&hraft.Log{Index: 1, Data: codec.AppendEntry(nil, codec.Kind(k), 5, body)}).(*codec.ApplyResult)
		if dead != nil {
			if !errors.Is(a.Err, dead) {
				t.Fatalf("halted: %v, answered %v", dead, a.Err)
			}
			return
		}
		if _, err := codec.DecodeApplyResult(codec.AppendApplyResult(nil, a)); err != nil {
			t.Fatal(err)
		}
		restoredFrom(t, snapshotOf(t, m))
	})
}
