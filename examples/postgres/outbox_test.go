package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/examples/service/outbox"
)

// An outboxRig is an empty outbox of the example service, and a scheduler to relay it to. Its tests
// are in this module because they need a PostgreSQL server and a driver.
type outboxRig struct {
	t  *testing.T
	db *sql.DB
	s  *core.Scheduler

	created, duplicates atomic.Int64
}

func newOutboxRig(t *testing.T, srv *server) *outboxRig {
	t.Helper()
	r := &outboxRig{t: t}
	var err error
	r.db, err = sql.Open("pgx", srv.url(srv.place()))
	r.must(err)
	store := memory.New()
	t.Cleanup(func() { r.must(errors.Join(r.db.Close(), store.Close())) })
	_, err = r.db.ExecContext(t.Context(), outbox.Schema)
	r.must(err)
	r.s, err = core.New(store, nil)
	r.must(err)
	return r
}

func (r *outboxRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// EnqueueAll counts the results of the scheduler.
func (r *outboxRig) EnqueueAll(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error) {
	results, err := r.s.EnqueueAll(ctx, tasks)
	for _, result := range results {
		if result.Duplicate {
			r.duplicates.Add(1)
		} else if result.Err == nil {
			r.created.Add(1)
		}
	}
	return results, err
}

// begin adds tasks in a transaction, which it leaves open.
func (r *outboxRig) begin(tasks ...core.Task) *sql.Tx {
	r.t.Helper()
	tx, err := r.db.BeginTx(r.t.Context(), nil)
	r.must(err)
	for _, task := range tasks {
		r.must(outbox.Add(r.t.Context(), tx, task))
	}
	return tx
}

func (r *outboxRig) relay() error { return outbox.Relay(r.t.Context(), r.db, r) }

func (r *outboxRig) want(created, duplicates, rows int64) {
	r.t.Helper()
	var left int64
	r.must(r.db.QueryRowContext(r.t.Context(), `SELECT count(*) FROM outbox`).Scan(&left))
	if r.created.Load() != created || r.duplicates.Load() != duplicates || left != rows {
		r.t.Fatalf("got %d tasks, %d duplicates and %d rows, want %d, %d and %d", r.created.Load(), r.duplicates.Load(), left, created, duplicates, rows)
	}
}

type enqueuerFunc func(context.Context, []core.Task) ([]core.EnqueueResult, error)

func (f enqueuerFunc) EnqueueAll(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error) {
	return f(ctx, tasks)
}

func outboxFollowsTheTransaction(t *testing.T, srv *server) {
	r := newOutboxRig(t, srv)
	r.must(r.begin(core.Task{Handler: "mail", ID: "rolled-back"}).Rollback())
	slow := r.begin(core.Task{Handler: "mail", ID: "slow", Payload: core.Bytes([]byte{0, 255}), Timeout: time.Minute})
	r.must(r.begin(core.Task{Handler: "mail"}).Commit())
	r.must(r.relay())
	r.want(1, 0, 0)

	r.must(slow.Commit()) // its row is older than the one that was relayed
	r.must(r.relay())
	r.want(2, 0, 0)
	task, err := r.s.Job(t.Context(), "mail~slow")
	if err != nil || string(task.Payload.Bytes()) != "\x00\xff" || task.Timeout != time.Minute {
		t.Errorf("got the task %+v, %v", task.Job, err)
	}
}

func outboxSurvivesACrashBeforeTheDelete(t *testing.T, srv *server) {
	r := newOutboxRig(t, srv)
	r.must(r.begin(core.Task{Handler: "mail"}, core.Task{Handler: "mail", ID: "1"}).Commit())
	crash := enqueuerFunc(func(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error) {
		defer srv.exec(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE state = 'idle in transaction'`)
		return r.EnqueueAll(ctx, tasks)
	})
	if err := outbox.Relay(t.Context(), r.db, crash); err == nil {
		t.Fatal("the relay did not notice that its connection was lost")
	}
	r.want(2, 0, 2)
	r.must(r.relay())
	r.want(2, 2, 0)
}

func outboxKeepsTasksThatWereNotStored(t *testing.T, srv *server) {
	r := newOutboxRig(t, srv)
	r.must(r.begin(core.Task{Handler: "mail"}, core.Task{Handler: "mail"}).Commit())
	partial := enqueuerFunc(func(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error) {
		results, err := r.EnqueueAll(ctx, tasks[:1])
		return append(results, core.EnqueueResult{Err: core.ErrUncertain}), errors.Join(err, core.ErrUncertain)
	})
	if err := outbox.Relay(t.Context(), r.db, partial); !errors.Is(err, core.ErrUncertain) {
		t.Fatalf("got %v, want %v", err, core.ErrUncertain)
	}
	r.want(1, 0, 1)
	r.must(r.relay())
	r.want(2, 0, 0)
}

func outboxSetsInvalidTasksAside(t *testing.T, srv *server) {
	r := newOutboxRig(t, srv)
	tx := r.begin(core.Task{Handler: "mail", ID: "a,b", Group: "ann", Ordered: true}, core.Task{Handler: "mail", Group: "ann", Ordered: true})
	_, err := tx.ExecContext(t.Context(), `INSERT INTO outbox (task) VALUES ('not JSON')`)
	r.must(errors.Join(err, outbox.Add(t.Context(), tx, core.Task{Handler: "mail"}), tx.Commit()))
	if err := r.relay(); !errors.Is(err, core.ErrInvalid) {
		t.Fatalf("got %v, want %v", err, core.ErrInvalid)
	}
	r.must(r.relay())
	r.want(2, 0, 2)
}

func outboxHasConcurrentRelays(t *testing.T, srv *server) {
	const total = 1200 // three batches
	r := newOutboxRig(t, srv)
	tasks := make([]core.Task, total)
	for i := range tasks {
		tasks[i] = core.Task{Handler: "mail", ID: fmt.Sprintf("%04d", i)}
	}
	r.must(r.begin(tasks...).Commit())

	inOrder := enqueuerFunc(func(ctx context.Context, batch []core.Task) ([]core.EnqueueResult, error) {
		if want := fmt.Sprintf("%04d", r.created.Load()); batch[0].ID != want {
			t.Errorf("a batch starts with task %s, want %s", batch[0].ID, want)
		}
		return r.EnqueueAll(ctx, batch)
	})
	var relays sync.WaitGroup
	for range 4 {
		relays.Go(func() {
			if err := outbox.Relay(t.Context(), r.db, inOrder); err != nil {
				t.Error(err)
			}
		})
	}
	relays.Wait()
	r.want(total, 0, 0)
}

func TestOutbox(t *testing.T) {
	start(t).on(t, outboxFollowsTheTransaction, outboxSurvivesACrashBeforeTheDelete, outboxKeepsTasksThatWereNotStored,
		outboxSetsInvalidTasksAside, outboxHasConcurrentRelays)
}
