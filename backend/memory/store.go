// Package memory implements an in-process store for tests and demos. It is also the reference model
// that the other backends are tested against. Its data is lost when the process exits.
package memory

import (
	"context"
	"fmt"
	"sync"

	"github.com/belfry-io/belfry/core"
)

// A Store is a connection to in-memory data. It implements [core.Store], [core.Checker] and
// [core.Adopter]. Pods in one process can share a Store, or each pod can get its own connection
// from [Store.Connect].
//
// A Store reads the time from [time.Now], so tests can use the fake clock of [testing/synctest].
//
// Writers never wait for a [Store.Watch] callback. If the callback is slow, it may miss changes.
type Store struct {
	core.RecordLocker

	data      *data
	closed    chan struct{}
	closeOnce sync.Once

	mu         sync.Mutex
	generation int // data generation at this connection's last Apply; 0 before the first
}

var (
	_ core.Store   = (*Store)(nil)
	_ core.Checker = (*Store)(nil)
	_ core.Adopter = (*Store)(nil)
)

// New returns a connection to a new, empty store.
func New() *Store { return connect(newData()) }

// Connect returns another connection to the same data. Each connection is closed independently.
func (s *Store) Connect() *Store { return connect(s.data) }

// connect returns a connection to d. The connection stores its sessions as ordinary records.
func connect(d *data) *Store {
	s := &Store{data: d, closed: make(chan struct{})}
	s.Records = s
	return s
}

// Close implements [core.Store]. It ends this connection's watches and makes later calls fail.
// Other connections can still use the data.
func (s *Store) Close() error {
	err := fmt.Errorf("close: %w", core.ErrClosed)
	s.closeOnce.Do(func() {
		close(s.closed)
		err = nil
	})
	return err
}

// Empty simulates data loss by removing all data. New records do not reuse the version numbers of
// the removed records.
//
// After Empty, writes fail with [core.ErrEpoch] on every connection that had already called
// [Store.Apply]. To allow those connections to write again, call [Store.Adopt].
func (s *Store) Empty() { s.data.empty() }

// Check implements [core.Checker].
func (s *Store) Check(ctx context.Context) ([]core.Finding, error) {
	if err := s.ready(ctx, "check"); err != nil {
		return nil, err
	}
	return []core.Finding{{
		Setting: "memory",
		Problem: "data is lost when the process ends",
		Remedy:  "use a persistent backend for anything other than tests",
	}}, nil
}

// Adopt implements [core.Adopter]. Afterwards, all connections can write again.
func (s *Store) Adopt(ctx context.Context) (string, error) {
	if err := s.ready(ctx, "adopt"); err != nil {
		return "", err
	}
	return s.data.adopt(), nil
}

// Rejoin implements [core.Rejoiner].
func (s *Store) Rejoin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.generation = 0
}

// Rollback implements [core.RollbackReporter].
func (s *Store) Rollback(ctx context.Context) (string, error) {
	if err := s.ready(ctx, "check for a rollback"); err != nil {
		return "", err
	}
	s.data.mu.RLock()
	defer s.data.mu.RUnlock()
	if now().Sub(s.data.refused) >= core.RollbackReportTTL {
		return "", nil
	}
	return "the store was emptied", nil
}

// ready returns an error, prefixed with op, if the store is closed or ctx is done.
func (s *Store) ready(ctx context.Context, op string) error {
	select {
	case <-s.closed:
		return fmt.Errorf("%s: %w", op, core.ErrClosed)
	default:
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return nil
}
