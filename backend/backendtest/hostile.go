package backendtest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

func hostileCases() []Case {
	return []Case{
		{"hostile keys", []string{
			"Keys are 1 to 512 bytes of UTF-8 and contain no NUL or newline",
			"All other bytes are allowed in a key, and a backend must not treat any of them specially",
		}, hostileKeys},
		{"hostile queues", []string{
			"together with Stripe, selects the partition of the due index",
		}, hostileQueues},
		{"refused keys", []string{
			"Keys are 1 to 512 bytes of UTF-8 and contain no NUL or newline",
		}, refusedKeys},
		{"hostile values", []string{
			"Spec and State are opaque to the store",
			"They are written separately, because Spec rarely changes and State changes with every state transition",
		}, hostileValues},
	}
}

// hostileNames returns names that have a special meaning in globs, URLs, shells, JSON, Lua, Redis,
// etcd, file systems or collations.
func hostileNames() []string {
	return []string{
		" ", "  ", " a", "a ", "a", "A", "\t", "\r", "\x01", "\x7f", "\v",
		"*", "?", "[a]", "[^a]", "a*", "\\", "\\*", "/", "//", "a/", "a//b", "/a", ".", "..", "../a", "~", "-", "--", "-inf", "+inf",
		"(a", "[a", "+", "%", "%00", "%2F", "%s%d", "{", "{}", "{a}", "{a}b", "}", ":", "::", "a:b", ";", "|", "&", "#", "@", "=", "$", "$1",
		"'", "\"", "`", "<b>", "null", "nil", "0", "-1", "1e9", "NaN", "true", "job:1", "due", "seen", "epoch", "_",
		"é", "e\u0301", "ß", "ss", "İ", "i", "ſ", "\u00a0", "\u200b", "\ufeff", "\ufffd", "\u2028", "日本", "\U0001f514", "\u202ea",
		strings.Repeat("k", core.MaxKey), strings.Repeat("k", core.MaxKey-1) + "l", strings.Repeat("€", core.MaxKey/3) + "ab",
	}
}

// hostileKeys stores a record under each hostile name and checks that every read method returns it
// unchanged.
func hostileKeys(e *env) error {
	var ops []core.Op
	for i, name := range hostileNames() {
		r := dueRecord(name, time.Second)
		r.State = []byte(name)
		op := create(r)
		op.History = []core.Entry{incidentOf(name, i%core.MaxSlots, time.Second)}
		ops = append(ops, op)
	}
	recs := e.mustApplyAll(e.store, ops)
	slices.SortFunc(recs, func(a, b core.Record) int { return strings.Compare(a.Key, b.Key) })
	got := e.listAll(e.store, core.ListQuery{Limit: 10, Spec: true})
	if err := cmp.Or(compareRecords(got, recs), e.wantDue(e.store, 7, recs), e.wantRecords(e.store, recs...)); err != nil {
		return err
	}
	for i, op := range ops {
		if err := e.wantLog(e.store, core.LogQuery{Key: op.Old.Key}, op.History); err != nil {
			return fmt.Errorf("key %d: %w", i, err)
		}
	}
	for _, r := range recs {
		if err := e.checkPrefix(r.Key, recs); err != nil {
			return err
		}
	}
	return e.deleteHalf(recs)
}

// checkPrefix checks that List treats a hostile prefix literally.
func (e *env) checkPrefix(prefix string, recs []core.Record) error {
	var want []core.Record
	for _, r := range recs {
		if strings.HasPrefix(r.Key, prefix) {
			want = append(want, r)
		}
	}
	if err := e.wantList(e.store, core.ListQuery{Prefix: prefix, Limit: 1000, Spec: true}, want); err != nil {
		return fmt.Errorf("prefix %.40q: %w", prefix, err)
	}
	return nil
}

// deleteHalf deletes every second record and checks that the other records are unchanged.
func (e *env) deleteHalf(recs []core.Record) error {
	var (
		ops  []core.Op
		want []core.Record
	)
	for i, r := range recs {
		if i%2 == 0 {
			ops = append(ops, remove(r))
			continue
		}
		want = append(want, r)
	}
	e.mustApplyAll(e.store, ops)
	return e.wantDue(e.store, 7, want)
}

// hostileQueues uses the hostile names and the empty string as queue names, with stripe numbers
// that could be confused with part of a name.
func hostileQueues(e *env) error {
	var recs []core.Record
	for i, queue := range append([]string{"", "q", "q:1", "q:11", "1"}, hostileNames()...) {
		for _, stripe := range []int{1, 11} {
			r := dueRecord(fmt.Sprintf("%d-%d", i, stripe), time.Second)
			r.Queue, r.Stripe = queue, stripe
			recs = append(recs, r)
		}
	}
	recs = e.createAll(e.store, recs...)
	for _, r := range recs {
		q := wholeQueue(r.Stripe)
		q.Queue = r.Queue
		if err := e.wantDueOf(e.store, q, []core.Record{r}); err != nil {
			return fmt.Errorf("queue %.40q, stripe %d: %w", r.Queue, r.Stripe, err)
		}
	}
	return nil
}

// refusedKeys checks that an invalid key is rejected without affecting a valid key in the same
// batch.
func refusedKeys(e *env) error {
	for i, key := range []string{"", strings.Repeat("k", core.MaxKey+1), "a\x00b", "a\n", "\n", "\xff", "a\xc3", "\xed\xa0\x80"} {
		good := record(fmt.Sprint("good-", i))
		bad := record("x")
		bad.Key = key
		results := e.apply(e.store, create(bad), create(good)).Results
		if results[1].Err != nil {
			return fmt.Errorf("batch with the invalid key %.20q and a valid key: %v", key, results)
		}
		if err := wantInvalid(results[0].Err); err != nil {
			return fmt.Errorf("key %.20q: %w", key, err)
		}
	}
	return nil
}

// hostileValues stores values that contain every possible byte and have awkward sizes.
func hostileValues(e *env) error {
	all := make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}
	values := [][]byte{
		{},
		{0},
		[]byte("\n"), []byte(" "), all, []byte("1 {\"a\":1}"), []byte("null"), []byte("\xff\xfe"), []byte("'; --"),
		make([]byte, 64), bytes.Repeat([]byte("x"), 65), bytes.Repeat(all, 16),
	}
	var recs []core.Record
	for i, v := range values {
		r := record(fmt.Sprint("key-", i))
		r.State, r.Spec = v, values[(i+1)%len(values)]
		recs = append(recs, r)
	}
	stored := e.createAll(e.store, recs...)
	if err := e.wantRecords(e.store, stored...); err != nil {
		return err
	}
	return e.checkNoAliasing()
}

// checkNoAliasing modifies the slices passed to and returned by the store, and checks that the
// stored data is unchanged.
func (e *env) checkNoAliasing() error {
	r := record("own")
	want := e.mustApply(e.store, create(record("own")))
	want = e.mustApply(e.store, update(want, r))
	want.State, want.Spec = bytes.Clone(want.State), bytes.Clone(want.Spec)
	clear(r.State)
	clear(r.Spec)
	for range 2 {
		got := e.get(e.store, "own")
		if err := compareRecord(got, want); err != nil {
			return fmt.Errorf("after the caller modified its own slices: %w", err)
		}
		clear(got.State)
		clear(got.Spec)
	}
	return nil
}
