package table

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core"
)

// maxQueue is the maximum length of a queue name. It ensures that every snapshot can be restored.
const maxQueue = 1 << 20

// NewEpoch returns a unique name for an epoch or a cluster. The name is the current date, for
// readability, followed by a random suffix.
func NewEpoch() string { return time.Now().UTC().Format("2006-01-02") + "-" + rand.Text()[:16] }

// PageBytes is the approximate size limit of a query result. It counts the Key, Spec, State and
// Data fields.
const PageBytes = 4 << 20

// CheckBatch returns [core.ErrInvalid] if a batch has too many operations or a duplicate key.
// [Table.Apply] makes the same check. Backends that do not use a Table call CheckBatch before they
// send a batch.
func CheckBatch(ops []core.Op) error {
	if err := checkLength(ops); err != nil {
		return err
	}
	seen := make(map[string]struct{}, len(ops))
	for i := range ops {
		if _, duplicate := seen[ops[i].Old.Key]; duplicate {
			return errDuplicateKey(ops[i].Old.Key)
		}
		seen[ops[i].Old.Key] = struct{}{}
	}
	return nil
}

// checkLength rejects a batch that has too many operations.
func checkLength(ops []core.Op) error {
	if len(ops) > core.MaxBatch {
		return invalid("batch", "%d operations exceed the limit of %d", len(ops), core.MaxBatch)
	}
	return nil
}

// errDuplicateKey returns the error for a batch that contains key more than once.
func errDuplicateKey(key string) error { return invalid("batch", "key %q appears more than once", key) }

// CheckOp returns [core.ErrInvalid] if an operation's key, stripe, times or sizes violate the Store
// contract. The caller reports the error in that operation's result and still applies the rest of
// the batch.
func CheckOp(op *core.Op) error {
	if err := CheckKey(op.Old.Key); err != nil {
		return err
	}
	switch {
	case op.Old.Stripe < 0 || op.Old.Stripe > MaxStripe:
		return errStripe(op.Old.Stripe)
	case len(op.New.Queue) > maxQueue:
		return invalid("queue", "%d bytes exceed the limit of %d", len(op.New.Queue), maxQueue)
	case len(op.New.Spec) > core.MaxSpec:
		return invalid("spec", "%d bytes exceed the limit of %d", len(op.New.Spec), core.MaxSpec)
	case len(op.New.State) > core.MaxState:
		return invalid("state", "%d bytes exceed the limit of %d", len(op.New.State), core.MaxState)
	case !storable(op.New.Due):
		return invalid("due", "year %d is outside the range 1-9999", op.New.Due.Year())
	case len(op.History) > core.MaxEntries:
		return invalid("history", "%d entries exceed the limit of %d", len(op.History), core.MaxEntries)
	}
	for i := range op.History {
		if err := checkEntry(op.Old.Key, &op.History[i]); err != nil {
			return err
		}
	}
	return nil
}

// MaxStripe is the highest stripe number that the Store contract allows.
const MaxStripe = 4095

// errStripe returns the error for a stripe number that is out of range.
func errStripe(n int) error {
	return invalid("stripe", "the stripe number %d is outside the range 0-%d", n, MaxStripe)
}

// checkEntry validates a history entry of the record with the given key.
func checkEntry(key string, e *core.Entry) error {
	switch {
	case e.Key != "" && e.Key != key:
		return invalid("history", "entry has key %q, but the operation is on %q", e.Key, key)
	case e.Slot < 0 || e.Slot >= core.MaxSlots:
		return invalid("history", "slot %d is outside the range 0-%d", e.Slot, core.MaxSlots-1)
	case len(e.Data) > core.MaxEntry:
		return invalid("history", "%d bytes exceed the limit of %d", len(e.Data), core.MaxEntry)
	case !storable(e.Time):
		return invalid("history", "year %d is outside the range 1-9999", e.Time.Year())
	}
	return nil
}

// CheckKey returns [core.ErrInvalid] unless key is 1 to 512 bytes of UTF-8 with no NUL or newline.
func CheckKey(key string) error {
	switch {
	case len(key) == 0 || len(key) > core.MaxKey:
		return invalid("key", "length %d is outside the range 1-%d", len(key), core.MaxKey)
	case !utf8.ValidString(key):
		return invalid("key", "%q is not valid UTF-8", key)
	case strings.IndexByte(key, 0) >= 0 || strings.IndexByte(key, '\n') >= 0:
		return invalid("key", "%q contains a NUL or a newline", key)
	}
	return nil
}

// CheckGet returns [core.ErrInvalid] if a query has too many keys. It does not validate the keys,
// because Get treats an invalid key as absent.
func CheckGet(q *core.GetQuery) error {
	if len(q.Keys) > core.MaxBatch {
		return invalid("keys", "%d keys exceed the limit of %d", len(q.Keys), core.MaxBatch)
	}
	return nil
}

// CheckLimit returns [core.ErrInvalid] unless the page size is between 1 and 10,000.
func CheckLimit(limit int) error {
	if limit < 1 || limit > core.MaxPage {
		return invalid("limit", "%d is outside the range 1-%d", limit, core.MaxPage)
	}
	return nil
}

// invalid returns a [core.ErrInvalid] error for one field.
func invalid(field, format string, args ...any) error {
	return &core.FieldError{Field: field, Problem: fmt.Sprintf(format, args...)}
}

// These constants bound the years 1 to 9999 in Unix seconds. Times in that range fit in an int64 of
// microseconds and can be encoded as JSON.
const (
	firstSecond = -62135596800
	lastSecond  = 253402300799
)

// storable reports whether t is in the years 1 to 9999.
func storable(t time.Time) bool {
	s := t.Unix()
	return s >= firstSecond && s <= lastSecond
}

// never is the due time of a record that is not in the due index.
const never = int64(-1 << 63)

// Micros returns t as a Unix time in microseconds, rounded down.
func Micros(t time.Time) int64 { return t.UnixMicro() }

// Time converts a Unix time in microseconds to a UTC time.
func Time(us int64) time.Time { return time.UnixMicro(us).UTC() }

// dueMicros converts a due time to microseconds. The zero time becomes never.
func dueMicros(t time.Time) int64 {
	if t.IsZero() {
		return never
	}
	return t.UnixMicro()
}

// dueTime is the inverse of dueMicros.
func dueTime(us int64) time.Time {
	if us == never {
		return time.Time{}
	}
	return Time(us)
}

// CheckDue validates a due query. It also sorts q.Stripes and removes duplicates.
func CheckDue(q *core.DueQuery) error {
	if err := CheckLimit(q.Limit); err != nil {
		return err
	}
	return checkStripes(q)
}

// checkStripes is like CheckDue, but ignores q.Limit.
func checkStripes(q *core.DueQuery) error {
	q.Stripes = slices.Clone(q.Stripes)
	slices.Sort(q.Stripes)
	q.Stripes = slices.Compact(q.Stripes)
	for _, n := range q.Stripes {
		if n < 0 || n > MaxStripe {
			return errStripe(n)
		}
	}
	return nil
}
