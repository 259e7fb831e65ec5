package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/belfry-io/belfry/core"
)

// maxStatement is the approximate size limit of one statement in bytes. A larger batch is split,
// which is allowed because a batch does not have to be atomic.
const maxStatement = 32 << 20

// errNotSent is the result of the operations that follow a failed part of a batch.
var errNotSent = errors.New("the operation was not sent because an earlier part of the batch failed")

// Apply implements [core.Store]. It sends one statement, or several if the batch is very large.
func (s *Store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	call, end, err := s.begin(ctx)
	if err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	defer end()
	if err := checkBatch(ops); err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	conn, err := s.pool.Acquire(call)
	if err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", s.because(ctx, err))
	}
	defer conn.Release()

	who := s.known()
	server, _ := conn.Conn().PgConn().CustomData()[serverKey].(string)
	a := core.Applied{Results: make([]core.Result, len(ops)), Epoch: who.epoch, Server: server}
	parts := split(ops, a.Results, server)
	for i, p := range parts {
		err := s.send(call, conn, who, p, &a)
		if err == nil {
			continue
		}
		err = s.because(ctx, err)
		if i == 0 && !errors.Is(err, core.ErrUncertain) {
			return core.Applied{}, fmt.Errorf("apply: %w", err)
		}
		p.fail(err)
		for _, rest := range parts[i+1:] {
			rest.fail(errNotSent)
		}
		break
	}
	return a, nil
}

// A part holds the arguments of one statement as parallel arrays, with one element per operation or
// history entry. An empty array is sent as NULL, which the SQL function treats as empty.
type part struct {
	results []*core.Result // one per operation
	size    int

	keys, queues, states, specs [][]byte
	versions                    []int64
	stripes                     []int32
	dues                        []pgtype.Timestamptz
	deletes, tells              []bool

	ofOp         []int32 // 1-based index of the history entry's operation
	ofKeys, data [][]byte
	slots        []int32
	times        []pgtype.Timestamptz
	incidents    []bool
}

// split fails the operations that must not be sent and divides the rest into parts by size. It
// always returns at least one part, because even an empty statement reads the clock and checks the
// epoch.
func split(ops []core.Op, results []core.Result, server string) []*part {
	p := &part{}
	parts := []*part{p}
	for i := range ops {
		op, res := &ops[i], &results[i]
		if op.Server != "" && op.Server != server {
			res.Err = core.ErrMoved
		} else {
			res.Err = checkOp(op)
		}
		if res.Err != nil {
			continue
		}
		if p.size >= maxStatement {
			p = &part{}
			parts = append(parts, p)
		}
		p.add(op, res)
	}
	return parts
}

// add appends a validated operation. A version that overflows int64 becomes negative and matches no
// record.
func (p *part) add(op *core.Op, res *core.Result) {
	p.results = append(p.results, res)
	p.size += 200 + len(op.New.State) + len(op.New.Spec)
	p.keys = append(p.keys, []byte(op.Old.Key))
	p.versions = append(p.versions, int64(op.Old.Version))
	p.queues = append(p.queues, []byte(op.New.Queue))
	p.stripes = append(p.stripes, int32(op.Old.Stripe))
	p.dues = append(p.dues, timestamp(op.New.Due))
	p.states = append(p.states, value(op.New.State))
	p.specs = append(p.specs, value(op.New.Spec))
	p.deletes = append(p.deletes, op.Delete)
	p.tells = append(p.tells, op.Announce)
	for _, e := range op.History {
		p.size += 100 + len(e.Data)
		p.ofOp = append(p.ofOp, int32(len(p.keys)))
		p.ofKeys = append(p.ofKeys, []byte(op.Old.Key))
		p.slots = append(p.slots, int32(e.Slot))
		p.times = append(p.times, pgtype.Timestamptz{Time: e.Time, Valid: true})
		p.data = append(p.data, value(e.Data))
		p.incidents = append(p.incidents, e.Incident)
	}
}

// fail sets err as the result of every operation in the part.
func (p *part) fail(err error) {
	for _, r := range p.results {
		*r = core.Result{Err: err}
	}
}

// value converts nil to an empty slice, so that the column is not NULL.
func value(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// timestamp converts t to a timestamptz. The zero time becomes NULL.
func timestamp(t time.Time) pgtype.Timestamptz {
	return pgtype.Timestamptz{Time: t, Valid: !t.IsZero()}
}

// send executes a part and fills in its results. Any error other than [core.ErrUncertain]
// guarantees that the part was not applied and never will be.
func (s *Store) send(ctx context.Context, conn *pgxpool.Conn, who client, p *part, a *core.Applied) error {
	n, err := p.exchange(ctx, conn, who, a)
	var refused *pgconn.PgError
	switch {
	case err == nil:
		s.learn(who.id, n)
		return nil
	case errors.As(err, &refused) && refused.Code == "BF001", missing(err):
		s.follow(ctx, who)
		return fmt.Errorf("%w: %w", core.ErrEpoch, err)
	case errors.As(err, &refused) && refused.SeverityUnlocalized == "ERROR", pgconn.SafeToRetry(err):
		return err // the statement was rolled back, or never sent
	}
	// The outcome is uncertain even after a FATAL error. A server that shuts down while waiting for
	// a standby has already committed.
	return fmt.Errorf("%w: %w", core.ErrUncertain, err)
}

// exchange sends the statement and reads the response. It returns the client's commit number.
func (p *part) exchange(ctx context.Context, conn *pgxpool.Conn, who client, a *core.Applied) (n int64, err error) {
	rows, err := conn.Query(ctx,
		`SELECT * FROM belfry_apply_1($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11,$12,$13,$14,$15,$16,$17,$18)`,
		who.id, who.epoch, who.n, p.keys, p.versions, p.deletes, p.tells,
		p.queues, p.stripes, p.dues, p.states, p.specs,
		p.ofOp, p.ofKeys, p.slots, p.times, p.data, p.incidents)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	results := make([]core.Result, len(p.results)) // published only after the last row, when the commit is certain
	for rows.Next() {
		var (
			ord, version int64
			granted      bool
			queue        []byte
			stripe       *int32
			due          pgtype.Timestamptz
			state, spec  []byte
		)
		if err := rows.Scan(&ord, &granted, &version, &queue, &stripe, &due, &state, &spec); err != nil {
			return 0, err
		}
		switch {
		case ord == 0:
			n, a.Now = version, due.Time.UTC()
		case granted:
			results[ord-1].Version = uint64(version)
		default:
			results[ord-1] = core.Result{Err: core.ErrConflict, Current: record(string(p.keys[ord-1]), version, queue, stripe, due, state, spec)}
		}
	}
	if err := rows.Err(); err != nil {
		return 0, err
	}
	for i, r := range p.results {
		*r = results[i]
	}
	return n, nil
}
