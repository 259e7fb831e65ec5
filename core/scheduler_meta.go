package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// meta is the store's metadata record. It holds settings that all pods must agree on.
type meta struct {
	Format  int   `json:"format"`
	Stripes int   `json:"stripes"` // never changes
	Move    *move `json:"move,omitempty"`
}

// migratingFormat is the format number of the metadata record during a migration, and after the
// jobs have left. It stops older versions from opening the store.
const migratingFormat = 2

func decodeMeta(b []byte) (meta, error) {
	var m meta
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("cannot read the store's metadata record: %w", err)
	}
	if m.Format > formatVersion && (m.Format > migratingFormat || m.Move == nil) {
		return m, fmt.Errorf("the store has format version %d, but this program supports only version %d and earlier: %w", m.Format, formatVersion, ErrFormat)
	}
	if m.Stripes < 1 || m.Stripes > 4096 {
		return m, fmt.Errorf("the store's metadata record is corrupt: it specifies %d index shards (valid range: 1 to 4096)", m.Stripes)
	}
	return m, nil
}

func encodeMeta(m meta) []byte {
	if m.Format = formatVersion; m.Move.active() || m.Move.outgoing() {
		m.Format = migratingFormat
	}
	return marshalPlain(&m)
}

// moveIn returns the move in a metadata record, which may be missing after the store was emptied.
func moveIn(rec *Record) (*move, error) {
	if rec.Version == 0 {
		return nil, nil //nolint:nilnil // a nil move is valid
	}
	m, err := decodeMeta(rec.State)
	return m.Move, err
}

// stripeCount returns the store's number of stripes. In a new store, it first creates the metadata
// record that fixes this number.
func (s *Scheduler) stripeCount(ctx context.Context) (int, error) {
	if n := s.stripes.Load(); n > 0 {
		return int(n), nil
	}
	for ctx.Err() == nil {
		sent := s.clock.now().mono
		recs, err := s.store.Get(ctx, GetQuery{Keys: []string{metaKey}})
		if err != nil {
			return 0, fmt.Errorf("cannot read the store's metadata record: %w", err)
		}
		m, standby, err := s.initialMeta(ctx, &recs[0])
		if err != nil {
			return 0, err
		}
		if recs[0].Version != 0 && !standby {
			s.move.Store(&knownMove{m.Move, sent})
			s.stripes.Store(int64(m.Stripes))
			return m.Stripes, nil
		}
		a, err := s.store.Apply(ctx, []Op{{Old: Record{Key: metaKey, Version: recs[0].Version}, New: Record{State: encodeMeta(m)}}})
		if err != nil {
			return 0, fmt.Errorf("cannot write the store's metadata record: %w", err)
		}
		if err := a.Results[0].Err; err != nil && !errors.Is(err, ErrConflict) && !errors.Is(err, ErrUncertain) {
			return 0, fmt.Errorf("cannot write the store's metadata record: %w", err)
		}
	}
	return 0, ctx.Err()
}

// initialMeta returns the metadata that the record holds or must get. It reports whether it has
// added the standby role.
func (s *Scheduler) initialMeta(ctx context.Context, rec *Record) (m meta, standby bool, err error) {
	if m = (meta{Stripes: DefaultStripes}); rec.Version != 0 {
		m, err = decodeMeta(rec.State)
	}
	if err != nil || !s.opts.Standby || m.Move != nil {
		return m, false, err
	}
	jobs, err := s.store.List(ctx, ListQuery{Prefix: jobPrefix, Limit: 1})
	if err != nil || len(jobs) > 0 {
		return m, false, err
	}
	m.Move = &move{ID: s.clock.storeTime(), Role: MigrationStandby}
	return m, true, nil
}

// A knownMove is the result of the latest read of the metadata record.
type knownMove struct {
	move *move
	sent time.Duration // monotonic time of the request
}

const (
	moveRecheck = 500 * time.Millisecond // how long a client uses a knownMove
	moveTrust   = time.Second            // how long a knownMove proves that a finished write will be migrated

	// moveSettle is the time after which every client acts on a change of the move. It covers
	// moveTrust and a stale read.
	moveSettle = moveTrust + 1500*time.Millisecond
)

// currentMove returns the store's move as it was a moment ago.
func (s *Scheduler) currentMove(ctx context.Context) (*move, error) {
	return s.moveWithin(ctx, moveRecheck)
}

func (s *Scheduler) moveWithin(ctx context.Context, age time.Duration) (*move, error) {
	sent := s.clock.now().mono
	if k := s.move.Load(); k != nil && sent-k.sent < age {
		return k.move, nil
	}
	rec, err := s.calls.get(ctx, metaKey)
	if err != nil {
		return nil, err
	}
	mv, err := moveIn(&rec)
	if err == nil {
		s.move.Store(&knownMove{mv, sent})
	}
	return mv, err
}

// checkShared returns an error if a migration forbids a write to rec, which is not a job. If it
// returns nil for a sealed record, the caller must treat the record as absent.
func (s *Scheduler) checkShared(ctx context.Context, rec *Record) error {
	mv, err := s.currentMove(ctx)
	switch sl, _ := unseal(rec); {
	case err != nil:
		return err
	case mv.outgoing(), sl != nil && sl.Move > mv.id():
		return mv.errMigrated()
	case sl != nil && !mv.obsolete(sl):
		return ErrMigrating
	}
	return nil
}

// confirmCreation is called after a record was created. The client may have stalled after it checked
// the move, so that the record was created too late for the last scan of a migration.
func (s *Scheduler) confirmCreation(ctx context.Context) error {
	var mv *move
	var err error
	for range backoff(ctx, 10*time.Millisecond, time.Second) {
		mv, err = s.moveWithin(ctx, moveTrust)
		if err == nil || errors.Is(err, ErrClosed) {
			break
		}
	}
	switch {
	case err != nil:
		return errors.Join(ErrUncertain, err, ctx.Err())
	case mv.outgoing() && mv.Closing:
		return fmt.Errorf("%w; this write may have been left in the old backend, so run belfry migrate again (%w)", mv.errMigrated(), ErrUncertain)
	}
	return nil
}

// checkMove returns an error if a migration forbids the request. x.read must have been called.
func (x *request) checkMove(mv *move) error {
	absent := x.rec.Version == 0 || x.seal != nil
	creates := x.creates || x.makeEvent == nil && x.events[0].typ == evPut
	switch {
	case absent && mv.outgoing(), x.seal != nil && x.seal.Move > mv.id():
		return mv.errMigrated()
	case x.seal != nil && !mv.obsolete(x.seal), !creates && (absent && mv.incoming() || x.st.Transit.waits()):
		return errNotArrived
	}
	return nil
}

// missingJob returns the error for a job that has no record or only a seal.
func (s *Scheduler) missingJob(ctx context.Context, rec *Record) error {
	mv, err := s.currentMove(ctx)
	switch sl, _ := unseal(rec); {
	case err != nil:
		return err
	case mv.gone(), sl != nil && (mv.outgoing() || sl.Move > mv.id()):
		return mv.errMigrated()
	case mv.incoming():
		return fmt.Errorf("%w, or %w", ErrNotFound, errNotArrived)
	}
	return ErrNotFound
}

// readWithMove reads the record of a lock or a group together with the store's move.
func readWithMove(ctx context.Context, store Store, key string, stripes int) (Record, *move, error) {
	recs, err := store.Get(ctx, GetQuery{Keys: []string{key, metaKey}})
	if err != nil {
		return Record{}, nil, err
	}
	recs[0].Key, recs[0].Stripe = key, StripeOf(key, stripes)
	mv, err := moveIn(&recs[1])
	return recs[0], mv, err
}
