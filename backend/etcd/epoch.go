package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// An epoch is the value of the epoch key.
type epoch struct {
	ID       string   `json:"id"`
	Replaced []string `json:"took,omitempty"` // IDs of the epochs that this epoch replaced, newest first
}

// text returns the JSON encoding of e that is stored in etcd.
func (e epoch) text() (string, error) {
	b, err := json.Marshal(e)
	return string(b), err
}

// parseEpoch decodes the epoch key. It returns the zero epoch if kv is nil.
func parseEpoch(kv *mvccpb.KeyValue) (e epoch, err error) {
	if kv == nil {
		return e, nil
	}
	if err := json.Unmarshal(kv.GetValue(), &e); err != nil || e.ID == "" {
		return e, fmt.Errorf("%s: %w", kv.GetKey(), errCorrupt)
	}
	return e, nil
}

// A guard holds the conditions that a client attaches to every write in order to detect a rollback.
//
// The epoch must be unchanged, and the client's mark must be at least as new as its last
// acknowledged write. The mark is a key that the client rewrites in every write transaction. After
// a restore from backup, the mark is older or missing, regardless of how much other clients have
// written since.
type guard struct {
	text, id    string // stored value and ID of the epoch; empty if not yet known
	mark        int64  // revision of the last acknowledged write; 0 if there was none in this epoch
	cluster     uint64
	maxRevision int64 // highest revision seen in any response
	notified    int64 // highest revision of a change notification; see readCausal
}

// server returns the value for Applied.Server. It identifies the cluster, because all members have
// the same records.
func (g *guard) server() string { return "etcd-" + strconv.FormatUint(g.cluster, 16) }

// compares returns the etcd comparisons that enforce g in a write transaction.
func (s *Store) compares(g *guard) []*pb.Compare {
	all := []*pb.Compare{valueEquals(s.keys.epoch(), g.text)}
	if g.mark > 0 {
		all = append(all, modifiedSince(s.markName(), g.mark))
	}
	return all
}

// numMarks is the number of mark keys. Each client picks one at random and keeps it. Two clients
// that share a mark can, in rare cases, miss a rollback. A unique key per client would avoid that,
// but those keys would accumulate forever.
const numMarks = 4096

// markName returns the key of this client's mark.
func (s *Store) markName() string { return s.keys.mark(s.tracker.slot) }

// An epochTracker tracks the epoch and the revisions that a client has seen, in order to detect
// rollbacks.
type epochTracker struct {
	slot int // number of this client's mark key

	mu       sync.Mutex
	current  guard
	rollback error // set when the store was rolled back or replaced; cleared by adoption

	reported time.Time // when the client last reported a rollback
}

// guard returns the current guard. The result ask is true if the epoch must be read first, because
// it is unknown or a rollback was detected.
func (l *epochTracker) guard() (g guard, ask bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current, l.current.text == "" || l.rollback != nil
}

// snapshot returns a copy of the current guard. Callers take it before a request and pass it to
// observe with the response.
func (l *epochTracker) snapshot() *guard {
	g, _ := l.guard()
	return &g
}

// observe checks the cluster ID and revision of a response against g, the guard from before the
// request. It records a rollback if the cluster changed or the revision decreased. If the store was
// adopted after the request was sent, the response is ignored.
func (l *epochTracker) observe(h *pb.ResponseHeader, g *guard) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current.text != g.text {
		return
	}
	if l.current.cluster == 0 {
		l.current.cluster = h.GetClusterId()
	}
	switch {
	case h.GetClusterId() != l.current.cluster:
		l.recordRollback("the etcd cluster ID is %x, but it was %x before", h.GetClusterId(), l.current.cluster)
	case h.GetRevision() < g.maxRevision:
		l.recordRollback("the store has gone back from revision %d to %d", g.maxRevision, h.GetRevision())
	default:
		l.current.maxRevision = max(l.current.maxRevision, h.GetRevision())
	}
}

// isStale reports whether a response has a lower revision than g, and no rollback has been recorded
// yet.
func (l *epochTracker) isStale(h *pb.ResponseHeader, g *guard) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rollback == nil && l.current.text == g.text && h.GetClusterId() == l.current.cluster && h.GetRevision() < g.maxRevision
}

// recordWrite records that a write guarded by g was acknowledged at revision.
func (l *epochTracker) recordWrite(g *guard, revision int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current.text == g.text {
		l.current.mark = max(l.current.mark, revision)
	}
}

// recordRollback records why the store's data cannot be trusted. The caller must hold mu.
func (l *epochTracker) recordRollback(format string, args ...any) {
	if l.rollback == nil {
		l.rollback = fmt.Errorf("%w: "+format, append([]any{core.ErrEpoch}, args...)...)
	}
}

// reset discards the tracked state and accepts e as the current epoch. The caller must hold mu.
func (l *epochTracker) reset(e epoch, text string, h *pb.ResponseHeader) {
	l.current = guard{text: text, id: e.ID, cluster: h.GetClusterId(), maxRevision: h.GetRevision()}
	l.rollback, l.reported = nil, time.Time{}
}

// currentGuard returns the guard for the next write, reading the epoch first if necessary. If the
// store was rolled back or replaced, it returns [core.ErrEpoch] until the store is adopted.
func (s *Store) currentGuard(ctx context.Context) (*guard, error) {
	g, ask := s.tracker.guard()
	if !ask {
		return &g, nil
	}
	if err := s.loadEpoch(ctx, &g); err != nil {
		return nil, err
	}
	g, _ = s.tracker.guard()
	return &g, nil
}

var errNoEpoch = errors.New("the store is empty, and a read-only command does not initialize it")

// loadEpoch reads the epoch, either for the first time or to check whether the store has been
// adopted. It creates the first epoch of a new store, unless ctx is read-only.
func (s *Store) loadEpoch(ctx context.Context, g *guard) error {
	for try := 1; ; try++ {
		kv, h, err := s.readEpoch(ctx)
		if err != nil {
			return err
		}
		if kv != nil || g.text != "" {
			return s.tracker.checkEpoch(g, kv, h)
		}
		if storetype.IsReadOnly(ctx) {
			return errNoEpoch
		}
		_, err = s.writeEpoch(ctx, epoch{ID: table.NewEpoch()}, nil)
		if err != nil && (!errors.Is(err, core.ErrUncertain) || try == maxAttempts) {
			return fmt.Errorf("cannot create the store's first epoch: %w", withoutUncertain(ctx, err))
		}
	}
}

// maxAttempts is the number of times to try an operation that can fail because of a concurrent
// client or a lost or stale response.
const maxAttempts = 4

// withoutUncertain returns err without [core.ErrUncertain]. It is used when an internal write is
// uncertain but none of the caller's operations has been sent.
func withoutUncertain(ctx context.Context, err error) error {
	switch {
	case !errors.Is(err, core.ErrUncertain):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, core.ErrClosed):
		return core.ErrClosed
	}
	return errors.New(err.Error())
}

// checkEpoch compares the stored epoch kv with the epoch that the client knows. A client that knows
// no epoch accepts the stored one. Otherwise checkEpoch returns [core.ErrEpoch] if the store was
// emptied, replaced or rolled back.
//
// If the store was adopted, the client switches to the new epoch. It still gets the error once,
// because its pending operations were computed from the old data.
func (l *epochTracker) checkEpoch(asked *guard, kv *mvccpb.KeyValue, h *pb.ResponseHeader) error {
	e, err := parseEpoch(kv)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.current.id
	switch {
	case l.current.text != asked.text && asked.text == "":
		return nil // a concurrent call has already loaded the epoch
	case l.current.text != asked.text:
		return fmt.Errorf("%w: epoch %s replaced epoch %s", core.ErrEpoch, known, asked.id)
	case known == "":
		l.reset(e, string(kv.GetValue()), h)
		return nil
	case kv == nil:
		return fmt.Errorf("%w: the store is empty, but it had epoch %s before", core.ErrEpoch, known)
	case slices.Contains(e.Replaced, known):
		l.reset(e, string(kv.GetValue()), h)
		return fmt.Errorf("%w: epoch %s replaced epoch %s", core.ErrEpoch, e.ID, known)
	case string(kv.GetValue()) != l.current.text:
		return fmt.Errorf("%w: the store has epoch %s, but it had epoch %s before", core.ErrEpoch, e.ID, known)
	}
	return l.rollback
}

// guardFailure returns the error for a transaction whose guard failed. It finds the cause from the
// epoch and the mark, which the transaction's failure branch read.
func (s *Store) guardFailure(g *guard, resp *pb.TxnResponse) error {
	kv, mark := kvOf(resp.GetResponses()[0]), kvOf(resp.GetResponses()[1])
	if kv != nil && string(kv.GetValue()) == g.text {
		s.tracker.mu.Lock()
		if s.tracker.current.text == g.text {
			s.tracker.recordRollback("the store has gone back: this client wrote its rollback detection key at revision %d, but the key has revision %d", g.mark, mark.GetModRevision())
		}
		s.tracker.mu.Unlock()
	}
	return s.tracker.checkEpoch(g, kv, resp.GetHeader())
}
