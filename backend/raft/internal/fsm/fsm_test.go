package fsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A logBuilder builds a Raft log for an FSM to apply.
type logBuilder struct {
	logs  []*hraft.Log
	clock int64
}

// add appends a command entry and returns it.
func (h *logBuilder) add(k codec.Kind, body []byte) *hraft.Log {
	h.clock += 1000
	return h.raw(hraft.LogCommand, codec.AppendEntry(nil, k, h.clock, body))
}

// raw appends an entry with any type and data.
func (h *logBuilder) raw(kind hraft.LogType, data []byte) *hraft.Log {
	l := &hraft.Log{Index: uint64(len(h.logs)) + 1, Term: 1, Type: kind, Data: data}
	h.logs = append(h.logs, l)
	return l
}

// send appends a batch entry.
func (h *logBuilder) send(known codec.Position, ops ...core.Op) *hraft.Log {
	return h.add(codec.KindBatch, codec.CompressBatch(known, ops))
}

// A fixture is an FSM together with its log.
type fixture struct {
	logBuilder

	*FSM

	halts []error
}

// newFixture returns an FSM for cluster c in epoch e1.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{clock: noon.UnixMicro()}
	f.FSM = New(func(err error) { f.halts = append(f.halts, err) })
	t.Cleanup(f.Close)
	f.raw(hraft.LogConfiguration, nil)
	if a := f.apply(t, f.add(codec.KindBootstrap, codec.AppendBootstrap(nil, "c", "e1"))); a.Err != nil {
		t.Fatal(a.Err)
	}
	return f
}

// apply applies one entry and returns its result.
func (f *fixture) apply(t *testing.T, l *hraft.Log) *codec.ApplyResult {
	t.Helper()
	resp := f.Apply(l)
	a, ok := resp.(*codec.ApplyResult)
	if !ok {
		t.Fatalf("entry %d was answered with %T", l.Index, resp)
	}
	return a
}

// put returns an operation that creates a record, or updates the record with the given version.
func put(key string, version uint64) core.Op {
	return core.Op{
		Old:      core.Record{Key: key, Version: version},
		New:      core.Record{Queue: "q", Due: noon, State: []byte("s")},
		Announce: true,
	}
}

func TestApplyBatchResult(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	l := f.send(codec.Position{}, put("a", 0), put("b", 5))
	a := f.apply(t, l)
	want := &codec.ApplyResult{
		Results: []core.Result{
			{Version: uint64(f.clock)},
			{Err: core.ErrConflict, Current: core.Record{Key: "b"}},
		},
		Now:      f.clock,
		Position: codec.Position{Epoch: "e1", Index: l.Index},
		Server:   "c",
	}
	assertEqual(t, a, want)
	recs, err := f.Query(core.GetQuery{Keys: []string{"a", "b"}}, (*table.Table).Get)
	if err != nil || recs[0].Version != uint64(f.clock) || recs[1].Version != 0 {
		t.Errorf("get %+v, error %v", recs, err)
	}
	recs, err = f.Query(core.DueQuery{Queue: "q", Stripes: []int{0}, From: noon, To: noon.Add(1e9), Limit: 5}, (*table.Table).Due)
	if err != nil || len(recs) != 1 {
		t.Errorf("due %+v, error %v", recs, err)
	}
	if recs, err = f.Query(core.ListQuery{Limit: 0}, (*table.Table).List); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("list without a limit: %v, error %v", recs, err)
	}
	if f.RecordCount() != 1 || f.Clock() != f.clock || f.AppliedIndex() != l.Index {
		t.Errorf("%d records, clock %d, index %d", f.RecordCount(), f.Clock(), f.AppliedIndex())
	}
	cluster, at := f.Identity()
	assertEqual(t, []any{cluster, at}, []any{"c", codec.Position{Epoch: "e1", Index: l.Index}})
}

func TestHistoryIsKept(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	op := put("a", 0)
	op.History = []core.Entry{{Slot: 3, Time: noon, Data: []byte("x"), Incident: true}}
	f.apply(t, f.send(codec.Position{}, op))
	want := []core.Entry{{Key: "a", Slot: 3, Time: noon, Data: []byte("x"), Incident: true}}
	for _, key := range []string{"a", ""} {
		got, err := f.Query(core.LogQuery{Key: key, Limit: 5}, (*table.Table).Log)
		if err != nil {
			t.Fatal(err)
		}
		assertEqual(t, got, want)
	}
}

func TestClockNeverGoesBack(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(t, f.send(codec.Position{}, put("a", 0)))
	before := f.clock
	f.clock -= 1e9
	a := f.apply(t, f.send(codec.Position{}, put("b", 0)))
	if a.Now != before || a.Results[0].Version != uint64(before)+1 {
		t.Errorf("now %d, version %d; it was %d before", a.Now, a.Results[0].Version, before)
	}
	f.clock = before + 5e6
	if a := f.apply(t, f.add(codec.KindAdopt, codec.AppendAdopt(nil, "e2", nil))); a.Now != f.clock {
		t.Errorf("an entry without a batch did not move the clock: %d", a.Now)
	}
	if a := f.apply(t, f.send(codec.Position{Epoch: "other", Index: 1})); a.Now != f.clock || f.Clock() != a.Now {
		t.Errorf("a refused batch did not move the clock: %d", a.Now)
	}
}

func TestInvalidBatchIsRejected(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, ops := range [][]core.Op{{put("a", 0), put("a", 0)}, make([]core.Op, core.MaxBatch+1)} {
		l := f.send(codec.Position{Epoch: "e1", Index: 1}, ops...)
		a := f.apply(t, l)
		var field *core.FieldError
		if !errors.As(a.Err, &field) || a.Results != nil || a.Position != (codec.Position{Epoch: "e1", Index: l.Index}) {
			t.Errorf("answer %+v", a)
		}
	}
	if f.RecordCount() != 0 || len(f.halts) > 0 {
		t.Errorf("%d records, halts %v", f.RecordCount(), f.halts)
	}
}

func TestEpochs(t *testing.T) {
	t.Parallel()
	type try struct {
		known  codec.Position
		err    error
		follow bool
	}
	refused, followed := core.ErrEpoch, true
	bootstrap := func(epoch string) func(*logBuilder) *hraft.Log {
		return func(h *logBuilder) *hraft.Log {
			return h.add(codec.KindBootstrap, codec.AppendBootstrap(nil, "other", epoch))
		}
	}
	adopt := func(epoch string, replaced ...string) func(*logBuilder) *hraft.Log {
		return func(h *logBuilder) *hraft.Log { return h.add(codec.KindAdopt, codec.AppendAdopt(nil, epoch, replaced)) }
	}
	steps := []struct {
		name  string
		entry func(*logBuilder) *hraft.Log // optional entry to apply first
		tries []try
	}{
		{"bootstrapped", nil, []try{{codec.Position{}, nil, false}, {codec.Position{Epoch: "e1", Index: 3}, nil, false}, {codec.Position{Epoch: "e1", Index: 100}, refused, false}, {codec.Position{Epoch: "lost", Index: 1}, refused, false}}},
		{"adopted", adopt("e2", "lost", "", strings.Repeat("x", 1000)), []try{{codec.Position{Epoch: "e1", Index: 1}, refused, followed}, {codec.Position{Epoch: "e1", Index: 900}, refused, followed}, {codec.Position{Epoch: "lost", Index: 900}, refused, followed}, {codec.Position{Epoch: "e2", Index: 5}, nil, false}, {codec.Position{Epoch: "e3", Index: 1}, refused, false}}},
		{"adopted once more", adopt("e2"), []try{{codec.Position{Epoch: "e1", Index: 1}, refused, followed}, {codec.Position{Epoch: "e2", Index: 5}, nil, false}}},
		{"adopted again", adopt("e3"), []try{{codec.Position{Epoch: "e1", Index: 1}, refused, followed}, {codec.Position{Epoch: "e2", Index: 1}, refused, followed}, {codec.Position{Epoch: "lost", Index: 1}, refused, followed}, {codec.Position{Epoch: "e3", Index: 1}, nil, false}}},
		{"recovered", bootstrap("e4"), []try{{codec.Position{Epoch: "e3", Index: 1}, refused, false}, {codec.Position{Epoch: "e1", Index: 1}, refused, false}, {codec.Position{Epoch: "e4", Index: 1}, nil, false}, {codec.Position{}, nil, false}}},
		{"recovered and adopted", adopt("e5"), []try{{codec.Position{Epoch: "e4", Index: 1}, refused, followed}, {codec.Position{Epoch: "e3", Index: 1}, refused, followed}, {codec.Position{Epoch: "e1", Index: 1}, refused, followed}, {codec.Position{Epoch: "e5", Index: 1}, nil, false}}},
	}
	f := newFixture(t)
	cluster := "c"
	for _, step := range steps {
		if step.name == "recovered" {
			cluster = "other"
		}
		if step.entry != nil {
			if a := f.apply(t, step.entry(&f.logBuilder)); a.Err != nil || a.Server != cluster {
				t.Fatalf("%s: %+v", step.name, a)
			}
		}
		for i, try := range step.tries {
			key := fmt.Sprintf("%s %d", step.name, i)
			l := f.send(try.known, put(key, 0))
			a := f.apply(t, l)
			recs, err := f.Query(core.GetQuery{Keys: []string{key}}, (*table.Table).Get)
			if err != nil {
				t.Fatal(err)
			}
			_, at := f.Identity()
			if !errors.Is(a.Err, try.err) || a.Follow != try.follow || a.Position != at || at.Index != l.Index || (recs[0].Version != 0) != (try.err == nil) {
				t.Errorf("%s, position %v: %+v, record %+v", step.name, try.known, a, recs[0])
			}
		}
	}
}

func TestClientAheadOfLogIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	next := uint64(len(f.logs)) + 1
	if a := f.apply(t, f.send(codec.Position{Epoch: "e1", Index: next})); !errors.Is(a.Err, core.ErrEpoch) || a.Follow {
		t.Errorf("position at the entry's index: %+v", a)
	}
	if a := f.apply(t, f.send(codec.Position{Epoch: "e1", Index: next})); a.Err != nil {
		t.Errorf("position before the entry's index: %+v", a)
	}
}

func TestPastEpochsAreBounded(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i := range 100 {
		f.apply(t, f.add(codec.KindAdopt, codec.AppendAdopt(nil, fmt.Sprint("x", i), slices.Repeat([]string{"y"}, 40))))
	}
	if n := len(f.meta.pastEpochs); n != codec.MaxPastEpochs || f.meta.pastEpochs[0] != "x98" {
		t.Errorf("%d epochs are remembered: %v", n, f.meta.pastEpochs)
	}
	if len(f.halts) > 0 {
		t.Error(f.halts)
	}
	g := newFixture(t)
	for range 2 { // an adoption is resent if its response was lost
		g.apply(t, g.add(codec.KindAdopt, codec.AppendAdopt(nil, "e2", []string{"e2"})))
	}
	assertEqual(t, g.meta.pastEpochs, []string{"e1"})
}

func TestHalt(t *testing.T) {
	t.Parallel()
	good := codec.AppendEntry(nil, codec.KindBatch, 1, codec.CompressBatch(codec.Position{}, []core.Op{put("bad", 0)}))
	corrupt := slices.Clone(good)
	corrupt[8] ^= 1
	late := entryAt(codec.MaxClock + 1)
	for name, data := range map[string][]byte{
		"empty":           nil,
		"newer format":    slices.Concat([]byte{codec.EntryFormat + 1}, good[1:]),
		"newer kind":      codec.AppendEntry(nil, codec.LastKind+1, 1, nil),
		"kind zero":       codec.AppendEntry(nil, 0, 1, nil),
		"corrupt":         corrupt,
		"cut short":       good[:len(good)-1],
		"impossible time": late,
		"no batch":        codec.AppendEntry(nil, codec.KindBatch, 1, []byte{9}),
		"batch and more":  codec.AppendEntry(nil, codec.KindBatch, 1, append(codec.CompressBatch(codec.Position{}, nil), 0)),
		"no cluster":      codec.AppendEntry(nil, codec.KindBootstrap, 1, codec.AppendBootstrap(nil, "", "e")),
		"no epoch":        codec.AppendEntry(nil, codec.KindAdopt, 1, codec.AppendAdopt(nil, "", nil)),
		"long epoch":      codec.AppendEntry(nil, codec.KindAdopt, 1, codec.AppendAdopt(nil, strings.Repeat("e", codec.MaxIDLen+1), nil)),
		"verify and more": codec.AppendEntry(nil, codec.KindVerify, 1, []byte{0}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			first := f.send(codec.Position{}, put("a", 0))
			bad := f.raw(hraft.LogCommand, data)
			later := f.send(codec.Position{}, put("later", 0))
			results := f.ApplyBatch([]*hraft.Log{first, bad, f.raw(hraft.LogConfiguration, nil), later})
			haltedAt(t, f, results, first.Index)
			f.Apply(f.send(codec.Position{}, put("later", 0)))
			haltedAt(t, f, results, first.Index)
		})
	}
}

// entryAt returns an entry with the given clock, without the clamping that AppendEntry does.
func entryAt(clock int64) []byte {
	b := pack.AppendInt([]byte{codec.EntryFormat, byte(codec.KindVerify)}, clock)
	return withChecksum(b)
}

// haltedAt checks that the FSM has halted and has applied nothing after index.
func haltedAt(t *testing.T, f *fixture, results []any, index uint64) {
	t.Helper()
	if a := results[0].(*codec.ApplyResult); a.Err != nil {
		t.Errorf("before: %v", a.Err)
	}
	for _, i := range []int{1, 3} {
		if a := results[i].(*codec.ApplyResult); a.Err == nil || a.Results != nil || a.Position != (codec.Position{}) {
			t.Errorf("entry %d: %+v", i, a)
		}
	}
	if len(f.halts) != 1 || !strings.Contains(f.halts[0].Error(), fmt.Sprint("entry ", index+1)) {
		t.Errorf("halts: %v", f.halts)
	}
	if f.AppliedIndex() != index || f.RecordCount() != 1 || results[2] != nil {
		t.Errorf("index %d, want %d; %d records", f.AppliedIndex(), index, f.RecordCount())
	}
	if _, err := f.Query(core.ListQuery{Limit: 1}, (*table.Table).List); err == nil || !errors.Is(err, f.halts[0]) {
		t.Errorf("a read: %v", err)
	}
	if _, err := f.Snapshot(); !errors.Is(err, f.halts[0]) {
		t.Errorf("a snapshot: %v", err)
	}
	if err := f.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, newFixture(t).FSM)))); !errors.Is(err, f.halts[0]) {
		t.Errorf("a restore: %v", err)
	}
	if err := f.WaitApplied(t.Context(), index+1); !errors.Is(err, f.halts[0]) {
		t.Errorf("a wait: %v", err)
	}
	if err := f.Watch(t.Context(), func(core.Change) {}); !errors.Is(err, f.halts[0]) {
		t.Errorf("a watch: %v", err)
	}
}

func TestWaitApplied(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		if err := f.WaitApplied(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		woken := make(chan uint64, 10)
		for _, index := range []uint64{3, 4, 4, 5} {
			go func() {
				if err := f.WaitApplied(t.Context(), index); err != nil {
					t.Error(err)
				}
				woken <- index
			}()
		}
		for want := uint64(3); want <= 5; want++ {
			f.apply(t, f.send(codec.Position{}))
			synctest.Wait()
			for n := len(woken); n > 0; n-- {
				if got := <-woken; got != want {
					t.Errorf("at %d the wait for %d was over", want, got)
				}
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := f.WaitApplied(ctx, 6); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after its context: %v", err)
		}
		f.ApplyBatch([]*hraft.Log{f.raw(hraft.LogConfiguration, nil)})
		if f.AppliedIndex() != 6 {
			t.Errorf("index %d after an entry of raft's own", f.AppliedIndex())
		}
	})
}

// TestConcurrentReadsAndWrites runs concurrent reads and writes for the race detector.
func TestConcurrentReadsAndWrites(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	done := make(chan struct{})
	for range 3 {
		go func() {
			defer func() { done <- struct{}{} }()
			for f.AppliedIndex() < 200 {
				f.Identity()
				f.LatestHash()
				f.Clock()
				if _, err := f.Query(core.ListQuery{Limit: 100}, (*table.Table).List); err != nil {
					t.Error(err)
				}
				if err := f.WaitApplied(t.Context(), min(f.AppliedIndex()+1, 200)); err != nil {
					t.Error(err)
				}
			}
		}()
	}
	rnd := rand.New(rand.NewPCG(1, 1))
	for len(f.logs) < 200 {
		f.ApplyBatch([]*hraft.Log{f.random(rnd)})
		if _, err := f.Snapshot(); err != nil {
			t.Error(err)
		}
	}
	for range 3 {
		<-done
	}
}
