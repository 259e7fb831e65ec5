package backendtest

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

func logCases() []Case {
	return []Case{
		{"history", []string{
			"An Entry is an item in a record's history",
			"A LogQuery selects history entries",
			"Log returns the history of the record named by q.Key, starting with the newest entry",
			"If q.Key is empty, Log reads the incident log instead (see [storetype.Entry.Incident])",
			"key of the record; may be empty within an Op",
		}, history},
		{"history slots", []string{
			"position in the record's ring buffer, 0 to 199; the previous entry in the slot is overwritten",
		}, historySlots},
		{"history of refused operations", []string{
			"History holds entries to add to the record's history",
			"The store writes them atomically with the record, so a rejected Op adds no entries",
		}, historyRefused},
		{"history pages", []string{
			"return only entries with an earlier Time; zero starts at the newest entry",
		}, historyPages},
		{"history sizes", []string{
			"at most 32 KiB",
			"One Op can add at most 64 entries",
		}, historySizes},
	}
}

// wantLog checks that the result of q equals want. A Limit of 0 defaults to 100.
func (e *env) wantLog(s core.Store, q core.LogQuery, want []core.Entry) error {
	q.Limit = cmp.Or(q.Limit, 100)
	got, err := s.Log(e.ctx, q)
	if err != nil {
		return fmt.Errorf("log: %w", err)
	}
	if err := compareEntries(got, want); err != nil {
		return fmt.Errorf("log of %q: %w", q.Key, err)
	}
	return nil
}

// compareEntries returns an error that describes the first difference between two lists of entries.
// It ignores the Incident field.
func compareEntries(got, want []core.Entry) error {
	if len(got) != len(want) {
		return fmt.Errorf("got %d entries %.300s, want %d %.300s", len(got), formatEntries(got), len(want), formatEntries(want))
	}
	for i, g := range got {
		w := want[i]
		switch {
		case g.Key != w.Key || g.Slot != w.Slot || !g.Time.Equal(w.Time) || !bytes.Equal(g.Data, w.Data):
			return fmt.Errorf("index %d: got %s, want %s", i, formatEntries(got[i:i+1]), formatEntries(want[i:i+1]))
		case g.Time.Location() != time.UTC:
			return fmt.Errorf("index %d: time %v is not UTC", i, g.Time)
		}
	}
	return nil
}

// formatEntries formats entries for failure messages.
func formatEntries(entries []core.Entry) string {
	var b strings.Builder
	for _, en := range entries {
		fmt.Fprintf(&b, "[%q slot %d %v %.20q]", en.Key, en.Slot, en.Time, en.Data)
	}
	return b.String()
}

// entry returns a history entry for key, with a time of d after baseTime.
func entry(key string, slot int, d time.Duration) core.Entry {
	return core.Entry{Key: key, Slot: slot, Time: after(d), Data: fmt.Appendf(nil, "%s at %v", key, d)}
}

// history writes entries in arbitrary order while creating and updating a record, and checks that
// Log returns them newest first.
func history(e *env) error {
	op := create(record("a"))
	op.History = []core.Entry{entry("a", 3, time.Second), entry("", 1, 3*time.Second)}
	r := e.mustApply(e.store, op)
	op = update(r, r)
	op.History = []core.Entry{entry("a", 199, 2*time.Second), entry("a", 0, 4*time.Second)}
	e.mustApply(e.store, op)
	e.mustApply(e.store, create(record("b")))
	second := entry("", 1, 3*time.Second)
	second.Key = "a"
	want := []core.Entry{
		entry("a", 0, 4*time.Second), second, entry("a", 199, 2*time.Second), entry("a", 3, time.Second),
	}
	return cmp.Or(
		e.wantLog(e.store, core.LogQuery{Key: "a"}, want),
		e.wantLog(e.store, core.LogQuery{Key: "b"}, nil),
		e.wantLog(e.store, core.LogQuery{Key: "none"}, nil),
		e.wantLog(e.store, core.LogQuery{}, nil),
	)
}

// historySlots wraps around the ring buffer several times and checks that old entries are
// overwritten.
func historySlots(e *env) error {
	r := e.mustApply(e.store, create(record("a")))
	const ring = 5
	var want []core.Entry
	for i := range 4*ring + 2 {
		op := update(r, r)
		en := entry("a", i%ring, time.Duration(i)*time.Second)
		op.History = []core.Entry{en}
		r = e.mustApply(e.store, op)
		want = append([]core.Entry{en}, want...)
		want = want[:min(len(want), ring)]
		if err := e.wantLog(e.store, core.LogQuery{Key: "a"}, want); err != nil {
			return fmt.Errorf("after %d entries in %d slots: %w", i+1, ring, err)
		}
	}
	op := update(r, r)
	op.History = []core.Entry{entry("a", 0, time.Hour), entry("a", 0, 2*time.Hour)}
	op.History[1].Data = nil
	e.mustApply(e.store, op)
	return e.wantLog(e.store, core.LogQuery{Key: "a", Limit: 1}, []core.Entry{{Key: "a", Time: after(2 * time.Hour)}})
}

// historyRefused checks that rejected operations write no history.
func historyRefused(e *env) error {
	r := e.mustApply(e.store, create(record("a")))
	stale := r
	stale.Version++
	ops := map[error][]core.Op{
		core.ErrConflict: {update(stale, r), remove(stale), create(record("a")), update(core.Record{Key: "b", Version: 1}, r)},
		core.ErrInvalid:  {update(r, core.Record{State: make([]byte, core.MaxState+1)})},
	}
	for want, refused := range ops {
		for _, op := range refused {
			op.History = []core.Entry{{Slot: 1, Time: after(0), Data: []byte("x"), Incident: true}}
			e.mustRefuse(e.store, op, want)
		}
	}
	return cmp.Or(
		e.wantLog(e.store, core.LogQuery{Key: "a"}, nil),
		e.wantLog(e.store, core.LogQuery{Key: "b"}, nil),
		e.wantLog(e.store, core.LogQuery{}, nil),
	)
}

// historyPages paginates through a full ring buffer.
func historyPages(e *env) error {
	r := e.mustApply(e.store, create(record("a")))
	var want []core.Entry
	for i := 0; i < core.MaxSlots; i += 50 {
		op := update(r, r)
		for slot := i; slot < i+50; slot++ {
			en := entry("a", slot, time.Duration(slot)*time.Millisecond)
			op.History = append(op.History, en)
			want = append([]core.Entry{en}, want...)
		}
		r = e.mustApply(e.store, op)
	}
	for _, limit := range []int{1, 3, 64, 199, 200, 201} {
		got := e.logAll(core.LogQuery{Key: "a", Limit: limit})
		if err := compareEntries(got, want); err != nil {
			return fmt.Errorf("in pages of %d: %w", limit, err)
		}
	}
	return e.wantLog(e.store, core.LogQuery{Key: "a", Before: after(3 * time.Millisecond)}, want[197:])
}

// logAll reads all pages of entries.
func (e *env) logAll(q core.LogQuery) []core.Entry {
	size := func(en core.Entry) int { return len(en.Data) }
	read := func() ([]core.Entry, error) { return e.store.Log(e.ctx, q) }
	return e.allPages("log", q.Limit, size, read, func(last core.Entry) { q.Before, q.BeforeKey = last.Time, last.Key })
}

// historySizes checks that history at the size limits is accepted and history above them is
// rejected.
func historySizes(e *env) error {
	op := create(record("a"))
	big := entry("a", 0, time.Hour)
	big.Data = bytes.Repeat([]byte{0, '\n', 0xff, 'x'}, core.MaxEntry/4)
	op.History = append(op.History, big)
	for i := 1; i < core.MaxEntries; i++ {
		op.History = append(op.History, entry("a", i, time.Duration(i)*time.Second))
	}
	r := e.mustApply(e.store, op)
	got := e.logAll(core.LogQuery{Key: "a", Limit: 100})
	if len(got) != core.MaxEntries {
		return fmt.Errorf("log: got %d entries, want %d", len(got), core.MaxEntries)
	}
	if err := compareEntries(got[:1], []core.Entry{big}); err != nil {
		return err
	}
	tooBig, tooMany, foreign := update(r, r), update(r, r), update(r, r)
	tooBig.History = []core.Entry{{Data: make([]byte, core.MaxEntry+1)}}
	tooMany.History = make([]core.Entry, core.MaxEntries+1)
	foreign.History = []core.Entry{entry("b", 0, 0)}
	for _, op := range []core.Op{tooBig, tooMany, foreign} {
		e.mustRefuse(e.store, op, core.ErrInvalid)
	}
	return nil
}
