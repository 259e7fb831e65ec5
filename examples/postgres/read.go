package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/belfry-io/belfry/core"
)

// Get implements [core.Store].
func (s *Store) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if len(q.Keys) > core.MaxBatch {
		return nil, fmt.Errorf("get: %w", invalid("keys", fmt.Sprintf("%d keys exceed the limit of %d", len(q.Keys), core.MaxBatch), "split the query"))
	}
	keys := make([][]byte, len(q.Keys))
	for i, k := range q.Keys {
		keys[i] = []byte(k)
	}
	found, err := query(ctx, s, "get", scanRecord, `SELECT key, version, queue, stripe, due, state, CASE WHEN $2 THEN spec END
		FROM belfry_record WHERE key = ANY ($1)`, keys, q.Spec)
	if err != nil {
		return nil, err
	}
	byKey := make(map[string]core.Record, len(found))
	for _, r := range found {
		byKey[r.Key] = r
	}
	recs := make([]core.Record, len(q.Keys))
	for i, k := range q.Keys {
		recs[i] = byKey[k]
		recs[i].Key = k
	}
	return recs, nil
}

// page wraps a query so that the server truncates its result at about 4 MiB and does not send the
// excess rows. The size argument is an SQL expression for a row's size in bytes.
func page(columns, size, order, rows string) string {
	return `SELECT ` + columns + ` FROM (
		SELECT p.*, sum(` + size + `) OVER (ORDER BY ` + order + ` ROWS UNBOUNDED PRECEDING) - (` + size + `) AS preceding
		FROM (` + rows + `) p
	) q WHERE preceding < 4194304 ORDER BY ` + order
}

// recordPage returns the query for a page of records.
func recordPage(order, rows string) string {
	return page(`key, version, queue, stripe, due, state, spec`,
		`octet_length(key) + octet_length(state) + coalesce(octet_length(spec), 0)`, order, rows)
}

// entryPage returns the query for a page of history entries.
func entryPage(order, rows string) string {
	return page(`key, slot, time, data, incident`, `octet_length(key) + octet_length(data)`, order, rows)
}

// Due implements [core.Store]. Even with a large backlog, it reads at most q.Limit records from
// each shard of the due-time index.
func (s *Store) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if err := checkLimit(q.Limit); err != nil {
		return nil, fmt.Errorf("due: %w", err)
	}
	stripes := make([]int32, len(q.Stripes))
	for i, n := range q.Stripes {
		stripes[i] = int32(n)
	}
	return query(ctx, s, "due", scanRecord, recordPage(`due, key`, dueRows), []byte(q.Queue), stripes, q.From, q.To, []byte(q.AfterKey), q.Limit)
}

const dueRows = `
	SELECT r.* FROM (SELECT DISTINCT unnest($2::int[]) AS stripe) s CROSS JOIN LATERAL (
		SELECT key, version, queue, stripe, due, state, NULL::bytea AS spec FROM belfry_record
		WHERE queue = $1 AND stripe = s.stripe AND due < $4 AND (due, key) > ($3, $5) ORDER BY due, key LIMIT $6
	) r ORDER BY due, key LIMIT $6`

// List implements [core.Store].
func (s *Store) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	if err := checkLimit(q.Limit); err != nil {
		return nil, fmt.Errorf("list: %w", err)
	}
	return query(ctx, s, "list", scanRecord, recordPage(`key`, listRows), []byte(q.Prefix), beyond(q.Prefix), []byte(q.After), q.Limit, q.Spec)
}

const listRows = `
	SELECT key, version, queue, stripe, due, state, CASE WHEN $5 THEN spec END AS spec FROM belfry_record
	WHERE key >= $1 AND key < $2 AND key > $3 ORDER BY key LIMIT $4`

// beyond returns the exclusive upper bound for a scan of the keys that start with prefix. Keys are
// UTF-8, so no key starts with 0xff.
func beyond(prefix string) []byte {
	b := []byte(prefix)
	for len(b) > 0 && b[len(b)-1] == 0xff {
		b = b[:len(b)-1]
	}
	if len(b) == 0 {
		return []byte{0xff}
	}
	b[len(b)-1]++
	return b
}

// Log implements [core.Store].
func (s *Store) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	if err := checkLimit(q.Limit); err != nil {
		return nil, fmt.Errorf("log: %w", err)
	}
	before := pgtype.Timestamptz{Time: q.Before, Valid: true}
	if q.Before.IsZero() {
		before = pgtype.Timestamptz{InfinityModifier: pgtype.Infinity, Valid: true}
	}
	if q.Key != "" {
		return query(ctx, s, "log", scanEntry, entryPage(`time DESC, slot DESC`, historyRows), []byte(q.Key), before, []byte(q.BeforeKey), q.Limit)
	}
	return query(ctx, s, "log", scanEntry, entryPage(`time DESC, key DESC, id DESC`, incidentRows), before, []byte(q.BeforeKey), q.Limit)
}

const historyRows = `
	SELECT key, slot, time, data, incident FROM belfry_history
	WHERE key = $1 AND (time, key) < ($2, $3) ORDER BY time DESC, slot DESC LIMIT $4`

const incidentRows = `
	SELECT key, slot, time, data, true AS incident, id FROM belfry_incident
	WHERE (time, key) < ($1, $2) ORDER BY time DESC, key DESC, id DESC LIMIT $3`

// query runs a read-only statement without an explicit transaction and returns its rows.
func query[T any](ctx context.Context, s *Store, act string, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	call, end, err := s.begin(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", act, err)
	}
	defer end()
	rows, err := s.pool.Query(call, sql, args...)
	if err == nil {
		var all []T
		if all, err = pgx.CollectRows(rows, scan); err == nil {
			return all, nil
		}
	}
	return nil, fmt.Errorf("%s: %w", act, s.because(ctx, err))
}

// scanRecord reads a row of a recordPage.
func scanRecord(row pgx.CollectableRow) (core.Record, error) {
	var (
		key, queue, state, spec []byte
		version                 int64
		stripe                  int32
		due                     pgtype.Timestamptz
	)
	err := row.Scan(&key, &version, &queue, &stripe, &due, &state, &spec)
	return record(string(key), version, queue, &stripe, due, state, spec), err
}

// record builds a record from its columns. The columns are NULL if the record does not exist.
func record(key string, version int64, queue []byte, stripe *int32, due pgtype.Timestamptz, state, spec []byte) core.Record {
	r := core.Record{Key: key, Version: uint64(version), Queue: string(queue), State: state, Spec: spec}
	if stripe != nil {
		r.Stripe = int(*stripe)
	}
	if due.Valid {
		r.Due = due.Time.UTC()
	}
	return r
}

// scanEntry reads a row of an entryPage.
func scanEntry(row pgx.CollectableRow) (core.Entry, error) {
	var (
		key []byte
		e   core.Entry
	)
	err := row.Scan(&key, &e.Slot, &e.Time, &e.Data, &e.Incident)
	e.Key, e.Time = string(key), e.Time.UTC()
	return e, err
}
