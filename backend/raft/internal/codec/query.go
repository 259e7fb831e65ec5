package codec

import (
	"slices"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// This file encodes queries, their results and the changes that are sent to watchers.

// AppendGetQuery appends the encoding of q to b.
func AppendGetQuery(b []byte, q core.GetQuery) []byte {
	b = pack.AppendBool(b, q.Spec)
	b = pack.AppendUint(b, uint64(len(q.Keys)))
	for _, key := range q.Keys {
		b = pack.AppendString(b, key)
	}
	return b
}

// DecodeGetQuery decodes a query that [AppendGetQuery] encoded.
func DecodeGetQuery(b []byte) (core.GetQuery, error) {
	dec := Decoder{pack.Read(b)}
	q := core.GetQuery{Spec: dec.Bool()}
	q.Keys = make([]string, dec.Items(maxOps, 1))
	for i := range q.Keys {
		q.Keys[i] = dec.String()
	}
	return q, dec.Finish()
}

// AppendDueQuery appends the encoding of q to b.
func AppendDueQuery(b []byte, q core.DueQuery) []byte {
	b = pack.AppendString(b, q.Queue)
	b = pack.AppendUint(b, uint64(len(q.Stripes)))
	for _, stripe := range q.Stripes {
		b = pack.AppendInt(b, int64(stripe))
	}
	b = appendTime(appendTime(b, q.From), q.To)
	return pack.AppendInt(pack.AppendString(b, q.AfterKey), int64(q.Limit))
}

// DecodeDueQuery decodes a query that [AppendDueQuery] encoded.
func DecodeDueQuery(b []byte) (core.DueQuery, error) {
	dec := Decoder{pack.Read(b)}
	q := core.DueQuery{Queue: dec.String()}
	q.Stripes = make([]int, dec.Items(len(b), 1))
	for i := range q.Stripes {
		q.Stripes[i] = dec.Small()
	}
	q.From, q.To = dec.Time(), dec.Time()
	q.AfterKey, q.Limit = dec.String(), dec.Small()
	return q, dec.Finish()
}

// AppendCount appends the encoding of a number of index entries to b.
func AppendCount(b []byte, n int) []byte { return pack.AppendInt(b, int64(n)) }

// DecodeCount decodes a number that [AppendCount] encoded.
func DecodeCount(b []byte) (int, error) {
	dec := Decoder{pack.Read(b)}
	n := dec.Small()
	return n, dec.Finish()
}

// AppendListQuery appends the encoding of q to b.
func AppendListQuery(b []byte, q core.ListQuery) []byte {
	b = pack.AppendString(pack.AppendString(pack.AppendBool(b, q.Spec), q.Prefix), q.After)
	return pack.AppendInt(b, int64(q.Limit))
}

// DecodeListQuery decodes a query that [AppendListQuery] encoded.
func DecodeListQuery(b []byte) (core.ListQuery, error) {
	dec := Decoder{pack.Read(b)}
	q := core.ListQuery{Spec: dec.Bool(), Prefix: dec.String(), After: dec.String(), Limit: dec.Small()}
	return q, dec.Finish()
}

// AppendLogQuery appends the encoding of q to b.
func AppendLogQuery(b []byte, q core.LogQuery) []byte {
	b = appendTime(pack.AppendString(b, q.Key), q.Before)
	return pack.AppendInt(pack.AppendString(b, q.BeforeKey), int64(q.Limit))
}

// DecodeLogQuery decodes a query that [AppendLogQuery] encoded.
func DecodeLogQuery(b []byte) (core.LogQuery, error) {
	dec := Decoder{pack.Read(b)}
	q := core.LogQuery{Key: dec.String(), Before: dec.Time(), BeforeKey: dec.String(), Limit: dec.Small()}
	return q, dec.Finish()
}

// Flags of a record.
const (
	recVersion byte = 1 << iota // the version follows; otherwise the record does not exist
	recQueue                    // the queue follows; otherwise it is the same as in the previous record
	recDue
	recSpec
	recState // the state follows; otherwise it is nil

	recFlags = recVersion | recQueue | recDue | recSpec | recState
)

// appendRecord encodes a record.
func appendRecord(b []byte, r *core.Record, prev *deltaState) []byte {
	at, flags := len(b), byte(0)
	b = append(b, 0)
	b = pack.AppendString(b, r.Key)
	b = pack.AppendInt(b, int64(r.Stripe))
	if r.Version != 0 {
		flags |= recVersion
		b = pack.AppendInt(b, prev.versionDelta(r.Version))
	}
	if r.Queue != prev.queue {
		flags |= recQueue
		prev.queue = r.Queue
		b = pack.AppendString(b, r.Queue)
	}
	if !r.Due.IsZero() {
		flags |= recDue
		b = pack.AppendInt(b, prev.dueDelta(ToMicros(r.Due)))
	}
	if len(r.Spec) > 0 {
		flags |= recSpec
		b = pack.AppendBytes(b, r.Spec)
	}
	if r.State != nil {
		flags |= recState
		b = pack.AppendBytes(b, r.State)
	}
	b[at] = flags
	return b
}

// record decodes a record.
func (dec *Decoder) record(prev *deltaState) core.Record {
	flags := dec.Flags(recFlags)
	r := core.Record{Key: dec.String(), Stripe: dec.Small()}
	if flags&recVersion != 0 {
		r.Version = prev.nextVersion(dec.Int())
	}
	if flags&recQueue != 0 {
		prev.queue = dec.String()
	}
	r.Queue = prev.queue
	if flags&recDue != 0 {
		r.Due = table.Time(prev.nextDue(dec.Int()))
	}
	if flags&recSpec != 0 {
		r.Spec = dec.Bytes()
	}
	if flags&recState != 0 {
		r.State = dec.Bytes()
	}
	return r
}

// AppendRecords appends the encoding of a page of records to b.
func AppendRecords(b []byte, recs []core.Record) []byte {
	const numbers = 16 // typical size of a record's remaining fields, in bytes
	size := 0
	for i := range recs {
		size += len(recs[i].Key) + len(recs[i].Spec) + len(recs[i].State) + numbers
	}
	b = pack.AppendUint(slices.Grow(b, size), uint64(len(recs)))
	var prev deltaState
	for i := range recs {
		b = appendRecord(b, &recs[i], &prev)
	}
	return b
}

// DecodeRecords decodes a page of records. Their specs and states alias b.
func DecodeRecords(b []byte) ([]core.Record, error) {
	dec := Decoder{pack.Read(b)}
	recs := make([]core.Record, dec.Items(core.MaxPage, minRecordSize))
	var prev deltaState
	for i := range recs {
		recs[i] = dec.record(&prev)
	}
	if err := dec.Finish(); err != nil {
		return nil, err
	}
	return recs, nil
}

// AppendHistoryPage appends the encoding of a page of history entries to b.
func AppendHistoryPage(b []byte, entries []core.Entry) []byte {
	b = pack.AppendUint(b, uint64(len(entries)))
	key := ""
	for i := range entries {
		b = appendHistoryEntry(b, &entries[i], entries[i].Key == key)
		key = entries[i].Key
	}
	return b
}

// DecodeHistoryPage decodes a page of history entries. Their data aliases b.
func DecodeHistoryPage(b []byte) ([]core.Entry, error) {
	dec := Decoder{pack.Read(b)}
	entries := make([]core.Entry, dec.Items(core.MaxPage, minHistoryEntrySize))
	key := ""
	for i := range entries {
		entries[i] = dec.historyEntry(key)
		key = entries[i].Key
	}
	if err := dec.Finish(); err != nil {
		return nil, err
	}
	return entries, nil
}

// AppendChange appends the encoding of a change notification to b.
func AppendChange(b []byte, c core.Change) []byte {
	return appendRecord(b, &core.Record{Key: c.Key, Version: c.Version, Queue: c.Queue, Due: c.Due}, new(deltaState))
}

// DecodeChange decodes a change that [AppendChange] encoded.
func DecodeChange(b []byte) (core.Change, error) {
	dec := Decoder{pack.Read(b)}
	r := dec.record(new(deltaState))
	return core.Change{Key: r.Key, Version: r.Version, Queue: r.Queue, Due: r.Due}, dec.Finish()
}
