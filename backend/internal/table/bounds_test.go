package table

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/core"
)

// The tests in this file inspect the table's internals to check that its memory use stays bounded.

var day = time.Date(2031, time.May, 6, 0, 0, 0, 0, time.UTC)

// mustApply applies operations to the current versions of their records and requires them to
// succeed.
func mustApply(t *testing.T, tab *Table, ops ...core.Op) {
	t.Helper()
	for i := range ops {
		ops[i].Old.Version = tab.versionOf(tab.find(ops[i].Old.Key))
	}
	results, err := tab.Apply(ops, day)
	if err != nil {
		t.Fatal(err)
	}
	for i := range results {
		if results[i].Err != nil {
			t.Fatalf("%s: %v", ops[i].Old.Key, results[i].Err)
		}
	}
}

// creation returns an operation that creates record n.
func creation(n int) core.Op {
	return core.Op{
		Old:     core.Record{Key: fmt.Sprint(n), Stripe: n % 8},
		New:     core.Record{Due: day, State: []byte("state"), Queue: fmt.Sprint("q", n%3)},
		History: []core.Entry{{Time: day}},
	}
}

func deletion(n int) core.Op { return core.Op{Old: core.Record{Key: fmt.Sprint(n)}, Delete: true} }

func TestNothingIsLeftOfRecordsThatGo(t *testing.T) {
	t.Parallel()
	tab := New()
	const n = 500
	for round := range 20 {
		for i := range n {
			mustApply(t, tab, creation(round*n+i))
		}
		for i := range n {
			mustApply(t, tab, deletion(round*n+i))
		}
	}
	if tab.records.last != n || len(tab.partitions.list) != 24 {
		t.Errorf("%d numbers of records and %d of parts were given, want %d and 24", tab.records.last, len(tab.partitions.list), n)
	}
	if len(tab.rings) > 0 || len(tab.partitions.byKey) > 0 || len(tab.order.chunks) > 0 {
		t.Errorf("left: %d rings, %d parts, %d chunks", len(tab.rings), len(tab.partitions.byKey), len(tab.order.chunks))
	}
	for i, b := range tab.records.values.blocks {
		if b.used > 0 {
			t.Errorf("block %d holds %d values", i, b.used)
		}
	}
}

// Nearly empty leaves would make the cost of a query depend on records that were deleted.
func TestSparseLeavesAreMerged(t *testing.T) {
	t.Parallel()
	tab := New()
	const n, kept = 5000, 50
	for i := range n {
		mustApply(t, tab, creation(24*i)) // all in one partition
	}
	for i := range n {
		if i%(n/kept) != 0 {
			mustApply(t, tab, deletion(24*i))
		}
	}
	if leaves := len(tab.partitions.list[0].sorted); leaves > kept/minLeaf {
		t.Errorf("%d leaves hold %d records", leaves, kept)
	}
}

func TestChainsStayShort(t *testing.T) {
	t.Parallel()
	tab := New()
	const n = 20_000
	for i := range n {
		mustApply(t, tab, creation(i))
	}
	if tab.index.buckets != n {
		t.Errorf("%d buckets for %d records", tab.index.buckets, n)
	}
	longest, found := 0, 0
	for b := range tab.index.buckets {
		length := 0
		for i := *tab.index.at(b); i != none; i = tab.records.at(i).next {
			length++
		}
		longest, found = max(longest, length), found+length
	}
	if found != n || longest > 30 { // with 20,000 buckets, a chain this long cannot occur by chance
		t.Errorf("%d records are in chains, of which the longest has %d", found, longest)
	}
}

func TestKeysOfOneHash(t *testing.T) {
	t.Parallel()
	rs := new(records)
	x := newIndex(rs)
	ids := make(map[string]id)
	for n := range 50 {
		key := fmt.Sprint(n)
		i := rs.alloc()
		rs.setHead(rs.at(i), key, nil)
		x.add(i, uint32(n%3))
		ids[key] = i
	}
	for n := 0; n < 50; n += 4 {
		key := fmt.Sprint(n)
		x.remove(ids[key])
		rs.drop(ids[key])
		ids[key] = none
	}
	for n := range 50 {
		key := fmt.Sprint(n)
		if got := x.find(key, uint32(n%3)); got != ids[key] {
			t.Errorf("key %s: found %d, want %d", key, got, ids[key])
		}
	}
}

func TestImagesSetAsideOnlyWhatTheyNeed(t *testing.T) {
	t.Parallel()
	tab := New()
	const n = 2000
	for i := range n {
		op := creation(i)
		op.New.Spec = make([]byte, 500)
		mustApply(t, tab, op)
	}
	var image *Image
	pieces, aside := 0, 0
	image = tab.Freeze(hook(func() {
		pieces++
		if pieces == 2 { // one piece of about 250 records has been read
			for i := range n {
				mustApply(t, tab, creation(i))
				mustApply(t, tab, creation(i+n))
				mustApply(t, tab, creation(i))
			}
			if aside = len(image.saved); aside < n-500 || aside > n-100 {
				t.Errorf("%d of %d records were set aside", aside, n)
			}
		}
		if pieces == 4 && len(image.saved) > aside-200 {
			t.Error("records that were written are still set aside")
		}
	}))
	if _, err := image.WriteTo(io.Discard); err != nil {
		t.Fatal(err)
	}
	if image.saved != nil || image.chunks != nil {
		t.Error("an image that was written holds records")
	}
	mustApply(t, tab)
	if len(tab.images) > 0 {
		t.Error("the table has not forgotten an image that was written")
	}
	for range 5 {
		tab.Freeze(new(sync.Mutex)).Release()
	}
	if len(tab.images) > 1 {
		t.Errorf("the table has %d images that were released", len(tab.images))
	}
}

// A hook is a sync.Locker that calls a function on every Lock.
type hook func()

func (h hook) Lock() { h() }
func (hook) Unlock() {}

// TestInvalidRows decodes invalid rows, which a checksum would not detect.
func TestInvalidRows(t *testing.T) {
	t.Parallel()
	good := row{key: []byte("k"), version: 1, due: never, history: ring{{slot: 1}, {slot: 5}}}
	for name, spoil := range map[string]func(*row){
		"":             func(*row) {},
		"no key":       func(r *row) { r.key = nil },
		"no version":   func(r *row) { r.version = 0 },
		"next version": func(r *row) { r.version = 8 },
		"stripe":       func(r *row) { r.stripe = MaxStripe + 1 },
		"order":        func(r *row) { r.history = ring{{slot: 5}, {slot: 1}} },
		"one slot":     func(r *row) { r.history = ring{{slot: 5}, {slot: 5}} },
		"slot":         func(r *row) { r.history = ring{{slot: core.MaxSlots}} },
		"entry":        func(r *row) { r.history = ring{{data: string(make([]byte, core.MaxEntry+1))}} },
		"time":         func(r *row) { r.history = ring{{time: never}} },
		"due":          func(r *row) { r.due = never + 1 },
		"state":        func(r *row) { r.state = make([]byte, core.MaxState+1) },
	} {
		bad := good
		spoil(&bad)
		f := frameDecoder{Reader: pack.Read(appendRow(nil, &bad))}
		r := f.row()
		if err := f.end(); (err == nil && r.valid(7)) != (name == "") {
			t.Errorf("%q: read %+v, error %v", name, r, err)
		}
	}
	for name, b := range map[string][]byte{
		"more":          append(appendRow(nil, &good), 0),
		"flag":          {1, 'k', 1, 0, 0, 2, 0, 0},
		"endless":       {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1},
		"length beyond": {200, 'k'},
	} {
		f := frameDecoder{Reader: pack.Read(b)}
		f.row()
		if err := f.end(); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%q: error %v", name, err)
		}
	}
}

func TestIncidentsAtTheEdge(t *testing.T) {
	t.Parallel()
	var log incidents
	for i := range MaxIncidents {
		log.add(incident{"k", historyEntry{time: int64(10 * i)}})
	}
	log.add(incident{"k", historyEntry{time: -1}})
	if len(log) != MaxIncidents {
		t.Error("what is older than all is held though nobody can read it")
	}
	log.add(incident{"k", historyEntry{time: 5}})
	if all := log.readable(); all[0].time != 5 || all[1].time != 10 {
		t.Errorf("the oldest readable ones are of %d and %d, want 5 and 10", all[0].time, all[1].time)
	}
	for i := range 2 * MaxIncidents {
		log.add(incident{"k", historyEntry{time: int64(10 * (MaxIncidents + i))}})
		if len(log) > MaxIncidents*5/4 {
			t.Fatalf("%d are held", len(log))
		}
	}
}
