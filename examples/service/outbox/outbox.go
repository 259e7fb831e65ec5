// Package outbox enqueues a task if and only if a PostgreSQL transaction commits.
//
// [Add] writes the task to a table as part of the transaction. [Relay] later moves the committed rows
// to belfry. The package works with any PostgreSQL driver for database/sql.
package outbox

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core"
)

// Schema creates the table. A row with an error holds a task that belfry has rejected as invalid.
// To relay it again, correct the task and set the error to NULL.
const Schema = `CREATE TABLE IF NOT EXISTS outbox (
	id    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	task  text NOT NULL,
	error text
)`

// batchSize is the number of rows that one transaction relays.
const batchSize = 500

// An Enqueuer stores tasks. [*core.Scheduler] implements it.
type Enqueuer interface {
	EnqueueAll(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error)
}

// Add writes a task to the outbox. It gives the task an ID if it has none, so that belfry
// recognizes a row that is relayed twice.
func Add(ctx context.Context, tx *sql.Tx, task core.Task) error {
	if task.ID == "" {
		task.ID = rand.Text()
	}
	data, err := json.Marshal(task)
	if err == nil {
		_, err = tx.ExecContext(ctx, `INSERT INTO outbox (task) VALUES ($1)`, string(data))
	}
	if err != nil {
		return fmt.Errorf("add a task to the outbox: %w", err)
	}
	return nil
}

// Relay enqueues the committed tasks in the order of their rows, and deletes the rows. It returns
// when the outbox is empty, or after a batch in which a task was not stored.
//
// If the process dies between the two steps, the next call enqueues the tasks again. belfry ignores
// those duplicates during their [core.Task.Retention], which is 24 hours by default.
func Relay(ctx context.Context, db *sql.DB, to Enqueuer) error {
	for {
		count, err := relayBatch(ctx, db, to)
		if err != nil {
			return fmt.Errorf("relay the outbox: %w", err)
		}
		if count < batchSize {
			return nil
		}
	}
}

// A row is a task in the outbox.
type row struct {
	id   int64
	task core.Task
	err  error // why the task was not enqueued
}

// relayBatch relays the oldest rows and returns their number.
func relayBatch(ctx context.Context, db *sql.DB, to Enqueuer) (int, error) {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback() // does nothing after Commit

	rows, err := lockOldest(ctx, tx)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	enqueue(ctx, to, rows)
	if err := settle(ctx, tx, rows); err != nil {
		return 0, err
	}
	if err := tx.Commit(); err != nil {
		return 0, err
	}
	for i := range rows {
		if rows[i].err != nil {
			return 0, fmt.Errorf("row %d: %w", rows[i].id, rows[i].err)
		}
	}
	return len(rows), nil
}

// lockOldest reads and locks a batch. A second relay waits for the locks, because with SKIP LOCKED
// it could enqueue later tasks first. The server frees the locks of a relay that has stalled.
func lockOldest(ctx context.Context, tx *sql.Tx) ([]row, error) {
	if _, err := tx.ExecContext(ctx, `SET LOCAL idle_in_transaction_session_timeout = '1min'`); err != nil {
		return nil, err
	}
	found, err := tx.QueryContext(ctx, `SELECT id, task FROM outbox WHERE error IS NULL ORDER BY id LIMIT $1 FOR UPDATE`, batchSize)
	if err != nil {
		return nil, err
	}
	defer found.Close()

	var rows []row
	for found.Next() {
		var r row
		var data []byte
		if err := found.Scan(&r.id, &data); err != nil {
			return nil, err
		}
		if err := json.Unmarshal(data, &r.task); err != nil {
			r.err = fmt.Errorf("%w: %w", core.ErrInvalid, err)
		}
		rows = append(rows, r)
	}
	return rows, found.Err()
}

// enqueue stores the tasks of the readable rows, and records the error of each.
func enqueue(ctx context.Context, to Enqueuer, rows []row) {
	var tasks []core.Task
	var sent []*row
	for i := range rows {
		if rows[i].err == nil {
			tasks = append(tasks, rows[i].task)
			sent = append(sent, &rows[i])
		}
	}
	results, _ := to.EnqueueAll(ctx, tasks) // the error only joins those of the results
	for i, r := range sent {
		r.err = results[i].Err
	}
}

// settle deletes the rows of stored tasks, and sets the invalid ones aside so that they block
// nothing. Any other row stays for the next relay.
func settle(ctx context.Context, tx *sql.Tx, rows []row) error {
	var stored []int64
	for i := range rows {
		switch r := &rows[i]; {
		case r.err == nil:
			stored = append(stored, r.id)
		case errors.Is(r.err, core.ErrInvalid):
			if _, err := tx.ExecContext(ctx, `UPDATE outbox SET error = $1 WHERE id = $2`, r.err.Error(), r.id); err != nil {
				return err
			}
		}
	}
	if len(stored) == 0 {
		return nil
	}
	ids, err := json.Marshal(stored) // not every driver accepts a slice
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, `DELETE FROM outbox WHERE id = ANY (ARRAY(SELECT json_array_elements_text($1::json)::bigint))`, string(ids))
	return err
}
