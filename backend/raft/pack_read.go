package raft

import (
	"slices"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/core"
)

// Queries and their answers, and the changes that watchers are told.

func appendGet(b []byte, q core.GetQuery) []byte {
	b = pack.AppendBool(b, q.Spec)
	b = pack.AppendUint(b, uint64(len(q.Keys)))
	for _, key := range q.Keys {
		b = pack.AppendString(b, key)
	}
	return b
}

func decodeGet(b []byte) (core.GetQuery, error) {
	u := unpacker{pack.Read(b)}
	q := core.GetQuery{Spec: u.Bool()}
	q.Keys = make([]string, u.Items(maxOps, 1))
	for i := range q.Keys {
		q.Keys[i] = u.String()
	}
	return q, u.done()
}

func appendDue(b []byte, q core.DueQuery) []byte {
	b = pack.AppendString(b, q.Queue)
	b = pack.AppendUint(b, uint64(len(q.Stripes)))
	for _, stripe := range q.Stripes {
		b = pack.AppendInt(b, int64(stripe))
	}
	b = appendTime(appendTime(b, q.From), q.To)
	return pack.AppendInt(pack.AppendString(b, q.AfterKey), int64(q.Limit))
}

func decodeDue(b []byte) (core.DueQuery, error) {
	u := unpacker{pack.Read(b)}
	q := core.DueQuery{Queue: u.String()}
	q.Stripes = make([]int, u.Items(len(b), 1))
	for i := range q.Stripes {
		q.Stripes[i] = u.Small()
	}
	q.From, q.To = u.Time(), u.Time()
	q.AfterKey, q.Limit = u.String(), u.Small()
	return q, u.done()
}

func appendList(b []byte, q core.ListQuery) []byte {
	b = pack.AppendString(pack.AppendString(pack.AppendBool(b, q.Spec), q.Prefix), q.After)
	return pack.AppendInt(b, int64(q.Limit))
}

func decodeList(b []byte) (core.ListQuery, error) {
	u := unpacker{pack.Read(b)}
	q := core.ListQuery{Spec: u.Bool(), Prefix: u.String(), After: u.String(), Limit: u.Small()}
	return q, u.done()
}

func appendLog(b []byte, q core.LogQuery) []byte {
	b = appendTime(pack.AppendString(b, q.Key), q.Before)
	return pack.AppendInt(pack.AppendString(b, q.BeforeKey), int64(q.Limit))
}

func decodeLog(b []byte) (core.LogQuery, error) {
	u := unpacker{pack.Read(b)}
	q := core.LogQuery{Key: u.String(), Before: u.Time(), BeforeKey: u.String(), Limit: u.Small()}
	return q, u.done()
}

// Flags of a record.
const (
	recVersion byte = 1 << iota // the version follows; else there is no such record
	recQueue                    // the queue follows; else it is that of the record before
	recDue
	recSpec
	recState // else it is nil

	recFlags = recVersion | recQueue | recDue | recSpec | recState
)

// appendRecord packs a record.
func appendRecord(b []byte, r *core.Record, before *column) []byte {
	at, flags := len(b), byte(0)
	b = append(b, 0)
	b = pack.AppendString(b, r.Key)
	b = pack.AppendInt(b, int64(r.Stripe))
	if r.Version != 0 {
		flags |= recVersion
		b = pack.AppendInt(b, before.versionStep(r.Version))
	}
	if r.Queue != before.queue {
		flags |= recQueue
		before.queue = r.Queue
		b = pack.AppendString(b, r.Queue)
	}
	if !r.Due.IsZero() {
		flags |= recDue
		b = pack.AppendInt(b, before.dueStep(micros(r.Due)))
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

// record unpacks a record.
func (u *unpacker) record(before *column) core.Record {
	flags := u.Flags(recFlags)
	r := core.Record{Key: u.String(), Stripe: u.Small()}
	if flags&recVersion != 0 {
		r.Version = before.nextVersion(u.Int())
	}
	if flags&recQueue != 0 {
		before.queue = u.String()
	}
	r.Queue = before.queue
	if flags&recDue != 0 {
		r.Due = utc(before.nextDue(u.Int()))
	}
	if flags&recSpec != 0 {
		r.Spec = u.Bytes()
	}
	if flags&recState != 0 {
		r.State = u.Bytes()
	}
	return r
}

// appendRecords packs a page of records.
func appendRecords(b []byte, recs []core.Record) []byte {
	const numbers = 16 // bytes of a record besides these, mostly
	size := 0
	for i := range recs {
		size += len(recs[i].Key) + len(recs[i].Spec) + len(recs[i].State) + numbers
	}
	b = pack.AppendUint(slices.Grow(b, size), uint64(len(recs)))
	var before column
	for i := range recs {
		b = appendRecord(b, &recs[i], &before)
	}
	return b
}

// decodeRecords unpacks a page of records; Specs and States alias b.
func decodeRecords(b []byte) ([]core.Record, error) {
	u := unpacker{pack.Read(b)}
	recs := make([]core.Record, u.Items(core.MaxPage, minRecord))
	var before column
	for i := range recs {
		recs[i] = u.record(&before)
	}
	if err := u.done(); err != nil {
		return nil, err
	}
	return recs, nil
}

// appendEntries packs a page of history.
func appendEntries(b []byte, entries []core.Entry) []byte {
	b = pack.AppendUint(b, uint64(len(entries)))
	key := ""
	for i := range entries {
		b = appendLine(b, &entries[i], entries[i].Key == key)
		key = entries[i].Key
	}
	return b
}

// decodeEntries unpacks a page of history; its data aliases b.
func decodeEntries(b []byte) ([]core.Entry, error) {
	u := unpacker{pack.Read(b)}
	entries := make([]core.Entry, u.Items(core.MaxPage, minEntry))
	key := ""
	for i := range entries {
		entries[i] = u.line(key)
		key = entries[i].Key
	}
	if err := u.done(); err != nil {
		return nil, err
	}
	return entries, nil
}

// appendChange packs what watchers are told.
func appendChange(b []byte, c core.Change) []byte {
	return appendRecord(b, &core.Record{Key: c.Key, Version: c.Version, Queue: c.Queue, Due: c.Due}, new(column))
}

// decodeChange unpacks it.
func decodeChange(b []byte) (core.Change, error) {
	u := unpacker{pack.Read(b)}
	r := u.record(new(column))
	return core.Change{Key: r.Key, Version: r.Version, Queue: r.Queue, Due: r.Due}, u.done()
}
