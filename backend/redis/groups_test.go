package redis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// openOlder returns a client that writes as version 0.6.0 does: it adds group entries to the striped
// indexes unless the format is 2.
func openOlder(t *testing.T, url string) *Store {
	t.Helper()
	text := applyText
	for current, older := range map[string]string{
		"'by', 'gathered')":        "'by', 'gathered', 'format')",
		"then index = KEYS[#KEYS]": "then index = e[7] == '2' and KEYS[#KEYS] or KEYS[-enters]",
	} {
		if !strings.Contains(text, current) {
			t.Fatalf("apply.lua no longer contains %s", current)
		}
		text = strings.Replace(text, current, older, 1)
	}
	s := open(t, url)
	s.scripts.plain = newScript(text)
	s.scripts.flagged[purposeWrite] = s.scripts.plain
	return s
}

// openAsPod returns a client with a session, whose reads maintain the group index.
func openAsPod(t *testing.T, url string) *Store {
	t.Helper()
	s := open(t, url)
	if _, err := s.OpenSession(t.Context(), core.Session{ID: "pod", TTL: time.Minute}); err != nil {
		t.Fatal(err)
	}
	return s
}

func groupTime(offset int) time.Time { return time.UnixMicro(firstGroupScore + int64(offset)).UTC() }

func groupQuery(from, to int) core.DueQuery {
	return core.DueQuery{Queue: groupQueue, Stripes: allStripes(), From: groupTime(from), To: groupTime(to), Limit: 1000}
}

// addGroupEntries creates one record for each offset in [from, to).
func addGroupEntries(t *testing.T, s core.Store, from, to int) {
	t.Helper()
	var ops []core.Op
	for i := from; i < to; i++ {
		op := create(fmt.Sprint("task", i), groupTime(i), "waiting")
		op.New.Queue = groupQueue
		ops = append(ops, op)
	}
	for batch := range slices.Chunk(ops, core.MaxBatch) {
		apply(t, s, batch...)
	}
}

// dueOverPages describes the records of all pages.
func dueOverPages(t *testing.T, s core.Store, q core.DueQuery) (all []string) {
	t.Helper()
	for {
		page, err := s.Due(t.Context(), q)
		if err != nil || len(page) > q.Limit {
			t.Fatalf("%d records, %v", len(page), err)
		}
		if len(page) == 0 {
			return all
		}
		for _, r := range page {
			all = append(all, fmt.Sprint(r.Key, "@", r.Due.UnixMicro()-firstGroupScore))
			q.From, q.AfterKey = r.Due, r.Key
		}
	}
}

// setFormat1 removes the fields of the epoch hash that a store in format 1 lacks.
func setFormat1(t *testing.T, r *proctest.Redis, s *Store) {
	t.Helper()
	if err := raw(t, r).HDel(t.Context(), s.layout.epoch(0), "format", "gathered").Err(); err != nil {
		t.Fatal(err)
	}
}

// withEntriesInBothPlaces fills a store in format 1. The first five entries are in the group index,
// and the other five are in the striped indexes.
func withEntriesInBothPlaces(t *testing.T, r *proctest.Redis, s *Store) {
	t.Helper()
	addGroupEntries(t, s, 0, 5)
	setFormat1(t, r, s)
	addGroupEntries(t, openOlder(t, r.URL("")), 5, 10)
	if n := raw(t, r).ZCard(t.Context(), s.layout.groups()).Val(); n != 5 {
		t.Fatalf("the group index has %d entries, want 5", n)
	}
}

func endPause(s *Store) { s.groups.readPause.since.Store(nil) }

// A groupModel makes the same random writes to Redis and to the memory store.
type groupModel struct {
	*rand.Rand

	t              *testing.T
	current, older *Store
	want           *memory.Store
}

func (m *groupModel) write(writer *Store) {
	ops := map[core.Store][]core.Op{}
	for _, n := range m.Perm(60)[:1+m.IntN(20)] {
		due := []time.Time{{}, groupTime(m.IntN(8) - 3), groupTime(m.IntN(5))}[min(2, m.IntN(6))]
		queue := []string{"default", groupQueue}[min(1, m.IntN(6))]
		op := core.Op{New: core.Record{Queue: queue, Due: due}, Delete: m.IntN(6) == 0}
		stripe := []int{0, 0, 1, 63, 64}[m.IntN(5)]
		for _, s := range []core.Store{writer, m.want} {
			if op.Old = get(m.t, s, fmt.Sprint("k", n)); op.Old.Version == 0 {
				op.Old.Stripe, op.Delete = stripe, false
			}
			ops[s] = append(ops[s], op)
		}
	}
	for s, batch := range ops {
		apply(m.t, s, batch...)
	}
}

func (m *groupModel) compare() {
	q := groupQuery(m.IntN(6)-2, m.IntN(8))
	q.Stripes = [][]int{q.Stripes, q.Stripes, append(allStripes(), 64), {1}, {0, 64}}[m.IntN(5)]
	q.Limit = 1 + m.IntN(20)
	want := dueOverPages(m.t, m.want, q)
	if len(q.Stripes) >= shards {
		if n, err := m.current.CountDue(m.t.Context(), q); err != nil || n != len(want) {
			m.t.Fatalf("CountDue(%+v) = %d, %v, want %d", q, n, err, len(want))
		}
	}
	if got := dueOverPages(m.t, m.current, q); !slices.Equal(got, want) {
		m.t.Fatalf("Due(%+v) = %v, want %v", q, got, want)
	}
}

func TestGroupIndexMatchesMemoryStore(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	requireDeclaredKeys(t, r)
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			url := r.URL(fmt.Sprint("prefix=seed", seed))
			m := &groupModel{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, current: openAsPod(t, url), older: openOlder(t, url), want: memory.New()}
			m.current.groups.batch = 4
			for range 250 {
				switch m.IntN(8) {
				case 0, 1:
					m.write(m.older)
				case 2:
					setFormat1(t, r, m.current)
				case 3, 4:
					endPause(m.current)
				default:
					m.write(m.current)
				}
				m.compare()
			}
		})
	}
}

func TestGroupReadTakesOneRange(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	s, admin := openAsPod(t, r.URL("")), raw(t, r)
	withEntriesInBothPlaces(t, r, s)
	if _, err := s.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	dueOverPages(t, s, groupQuery(0, 1)) // moves the older client's entries
	addGroupEntries(t, s, 10, 15)
	addGroupEntries(t, openOlder(t, r.URL("")), 15, 20)
	endPause(s)

	admin.ConfigResetStat(t.Context())
	page, err := s.Due(t.Context(), groupQuery(0, 20))
	stats := parseInfo(admin.Info(t.Context(), "commandstats").Val())["cmdstat_zrangebyscore"]
	if err != nil || len(page) != 20 || !strings.HasPrefix(stats, "calls=1,") {
		t.Errorf("%d records, %v, with the range commands %s", len(page), err, stats)
	}
}

func TestReadsWithoutASessionLeaveTheGroupIndexAlone(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	s, admin := open(t, r.URL("")), raw(t, r)
	withEntriesInBothPlaces(t, r, s)

	changes := func() string {
		return parseInfo(admin.Info(t.Context(), "persistence").Val())["rdb_changes_since_last_save"]
	}
	before := changes()
	if got := dueOverPages(t, s, groupQuery(0, 10)); len(got) != 10 {
		t.Errorf("read %v, want 10 tasks", got)
	}
	if after := changes(); after != before || before == "" {
		t.Errorf("the server counts %q changes before the read and %q after it", before, after)
	}
}

func TestGroupIndexOnServerThatRejectsWrites(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{"maxmemory", "min-replicas-to-write"} {
		r := proctest.StartRedis(t)
		s := openAsPod(t, r.URL(""))
		withEntriesInBothPlaces(t, r, s)
		if err := raw(t, r).ConfigSet(t.Context(), setting, "1").Err(); err != nil {
			t.Fatal(err)
		}
		if got := dueOverPages(t, s, groupQuery(0, 10)); len(got) != 10 {
			t.Errorf("with %s: %v", setting, got)
		}
		if n := raw(t, r).ZCard(t.Context(), s.layout.groups()).Val(); setting == "maxmemory" && n != 10 {
			t.Errorf("a full server has %d entries in the group index, want 10", n)
		}
	}
}

func TestEngineUsesGroupIndexInNewStore(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	store := open(t, r.URL(""))
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range []core.Task{{Handler: "h"}, {Handler: "h", Group: "g"}, {Handler: "h", Group: "g", Priority: 1}} {
		if _, err := s.Enqueue(t.Context(), task); err != nil {
			t.Fatal(err)
		}
	}
	if n := raw(t, r).ZCard(t.Context(), store.layout.groups()).Val(); n != 2 {
		t.Errorf("the group index has %d entries, want 2", n)
	}
	// Without these fields, version 0.6.0 reports an interrupted upgrade.
	if e := raw(t, r).HGetAll(t.Context(), store.layout.epoch(0)).Val(); e["format"] != "2" || e["gathered"] != e["n"] {
		t.Errorf("the epoch hash is %v, want format 2 and all entries gathered", e)
	}
}

// This package cannot import the engine's constants, so the test enqueues a task on each side of the
// boundary. The names hash to the last line of the lanes without a group and to the first line of groups.
func TestGroupIndexStartsAtTheEnginesFirstGroup(t *testing.T) {
	t.Parallel()
	const lineWidth = 1 << 32 // the scores of one line; see core/internal/lane/DESIGN.md
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		task core.Task
		from int64
	}{
		{core.Task{Handler: "h107188", Priority: -100}, firstGroupScore - lineWidth},
		{core.Task{Handler: "h", Group: "g12629", Priority: 100}, firstGroupScore},
	} {
		enqueued, err := s.Enqueue(t.Context(), test.task)
		if err != nil {
			t.Fatal(err)
		}
		r := get(t, store, "job/"+enqueued.Job)
		if score := r.Due.UnixMicro(); r.Queue != groupQueue || score < test.from || score >= test.from+lineWidth {
			t.Errorf("%s has the score %d in %s, want the line from %d in %s", r.Key, score, r.Queue, test.from, groupQueue)
		}
	}
}

func TestSampleCoversTheRange(t *testing.T) {
	t.Parallel()
	s := open(t, proctest.StartRedis(t).URL(""))
	addGroupEntries(t, s, 0, 300)
	q := groupQuery(100, 200)
	q.Limit = 10
	sample, err := s.SampleDue(t.Context(), q)
	if err != nil || len(sample) != 10 {
		t.Fatalf("%d records, %v", len(sample), err)
	}
	for i, r := range sample {
		if !inRange(r.Due, groupQuery(100+10*i, 110+10*i)) {
			t.Errorf("record %d is %s", i, r.Key)
		}
	}
}
