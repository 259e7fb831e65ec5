//go:build belfrysim

package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/explain"
)

// A server is the simulated store. It keeps the last few seconds of versions of each record, so
// that it can serve stale reads and simulate a failover to a replica that lacks the latest commits.
//
// No method blocks, so it is safe to hold the lock inside a synctest bubble. The connections
// simulate all delays.
type server struct {
	mu       sync.Mutex
	keys     map[string]*past
	journal  []commit // recent commits, which a failover may lose
	seq      uint64   // number of commits; a failover decreases it
	life     int      // current epoch number
	name     int      // current server number; a failover increases it
	offset   time.Duration
	counter  bool // versions are counted per key, which breaks rule R2
	busy     time.Time
	rate     float64   // operations per second; 0 means unlimited
	down     time.Time // the server refuses requests until this time
	watch    map[chan core.Change]func(core.Change, *core.Op) bool
	onCommit func(*change) // called for each commit, with the lock held
}

// A past lists the recent versions of one record, oldest first.
type past []recordVersion

// A recordVersion is a record as one commit left it. Version 0 means that the record was deleted.
type recordVersion struct {
	core.Record

	at  time.Time
	seq uint64
}

// A commit is a journal entry that a failover may undo.
type commit struct {
	key string
	at  time.Time
}

// A change describes a commit to the checker.
type change struct {
	conn        *conn
	key         string
	before, now core.Record
	at          time.Time // commit time on the store's clock
	sent        time.Time // when the client first sent this change
}

const (
	staleness = time.Second     // maximum staleness that the store contract allows
	memory    = 3 * time.Second // how long old versions are kept
)

func newServer() *server {
	return &server{keys: map[string]*past{}, watch: map[chan core.Change]func(core.Change, *core.Op) bool{}, life: 1, name: 1}
}

// clock returns the store's time.
func (s *server) clock() time.Time { return time.Now().UTC().Add(s.offset).Truncate(time.Microsecond) }

func (s *server) epoch() string  { return fmt.Sprintf("epoch-%d", s.life) }
func (s *server) server() string { return fmt.Sprintf("server-%d", s.name) }

// slot queues n operations behind the server's current work and returns the time until they are
// done.
func (s *server) slot(n float64) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.busy = explain.Later(s.busy, now)
	if s.rate > 0 {
		s.busy = s.busy.Add(time.Duration(n / s.rate * float64(time.Second)))
	}
	return s.busy.Sub(now)
}

// stall keeps the server from doing anything for d.
func (s *server) stall(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = explain.Later(s.busy, time.Now().Add(d))
}

// newest returns the current version of the record.
func (p *past) newest() core.Record {
	if p == nil || len(*p) == 0 {
		return core.Record{}
	}
	return (*p)[len(*p)-1].Record
}

// apply executes one operation of a client.
func (s *server) apply(c *conn, op *core.Op, sent time.Time) core.Result {
	key := op.Old.Key
	p := s.keys[key]
	cur := p.newest()
	switch {
	case op.Server != "" && op.Server != s.server():
		return core.Result{Err: core.ErrMoved}
	case cur.Version != op.Old.Version:
		cur.Key = key
		if len(op.New.Spec) == 0 {
			cur.Spec = nil
		}
		return core.Result{Err: fmt.Errorf("apply %s: %w", key, core.ErrConflict), Current: cur}
	case deletesNothing(op):
		if op.Announce {
			s.notifyWatchers(core.ChangeOf(core.Record{Key: key}), op)
		}
		return core.Result{}
	}
	s.seq++
	now := s.clock()
	next := core.Record{Key: key}
	if !op.Delete {
		next = op.New
		next.Key, next.Stripe, next.Due = key, op.Old.Stripe, op.New.Due.Truncate(time.Microsecond)
		next.Version = s.version(cur.Version, now)
		if len(next.Spec) == 0 {
			next.Spec = cur.Spec
		}
		next.State, next.Spec = slices.Clone(next.State), slices.Clone(next.Spec)
	}
	if p == nil {
		p = &past{}
		s.keys[key] = p
	}
	*p = append(*p, recordVersion{next, time.Now(), s.seq})
	s.trim(p)
	s.journal = append(s.journal, commit{key, time.Now()})
	if n := len(s.journal); n > 256 {
		s.journal = slices.Clone(s.journal[n-128:])
	}
	s.onCommit(&change{conn: c, key: key, before: cur, now: next, at: now, sent: sent})
	if op.Announce {
		s.notifyWatchers(core.ChangeOf(next), op)
	}
	return core.Result{Version: next.Version}
}

// deletesNothing reports whether op deletes a record that does not exist. Such an operation can be
// announced, but leaves no state behind.
func deletesNothing(op *core.Op) bool { return op.Delete && op.Old.Version == 0 }

// version returns the next version number of a record. It never reuses a number, unless rule R2 is
// disabled.
func (s *server) version(old uint64, now time.Time) uint64 {
	if s.counter {
		return old + 1
	}
	return max(old+1, uint64(now.UnixMicro()))
}

func (s *server) trim(p *past) {
	old := 0
	for old+1 < len(*p) && time.Since((*p)[old+1].at) > memory {
		old++
	}
	if old > 0 {
		*p = slices.Clone((*p)[old:])
	}
}

// subscribe returns a channel of the announced changes. A change is dropped if the buffer is full.
func (s *server) subscribe(ctx context.Context, buffer int) (changes <-chan core.Change, unsubscribe func()) {
	ch := make(chan core.Change, buffer)
	s.mu.Lock()
	defer s.mu.Unlock()
	topics, filtered := storetype.TopicsOf(ctx)
	s.watch[ch] = func(c core.Change, op *core.Op) bool { return topics.Wants(op.Topic) && (c.Key != "" || !filtered) }
	return ch, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watch, ch)
	}
}

func (s *server) notifyWatchers(c core.Change, op *core.Op) {
	if c.Key != "" {
		c.Key = op.Old.Key
	}
	for w, wants := range s.watch {
		if !wants(c, op) {
			continue
		}
		select {
		case w <- c:
		default:
		}
	}
}

// failover switches to a new server that lacks up to n of the latest commits. Only commits younger
// than a second can be lost. Requests in flight to the old server are dropped.
func (s *server) failover(n int, outage, offset time.Duration) (lost int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.name++
	s.offset = offset
	s.down = time.Now().Add(outage)
	for ; lost < n && len(s.journal) > 0; lost++ {
		last := s.journal[len(s.journal)-1]
		if time.Since(last.at) > time.Second {
			break
		}
		s.journal = s.journal[:len(s.journal)-1]
		p := s.keys[last.key]
		*p = (*p)[:len(*p)-1]
		s.seq--
	}
	s.journal = nil
	return lost
}

// view returns the record as it was at t, or a later version if the client has already seen that
// version.
func (s *server) view(key string, t time.Time, seen map[string]uint64) core.Record {
	p := s.keys[key]
	if p == nil {
		return core.Record{}
	}
	for i := len(*p) - 1; i >= 0; i-- {
		if h := &(*p)[i]; !h.at.After(t) || h.seq <= seen[key] {
			return h.Record
		}
	}
	return core.Record{} // the record did not exist yet
}

// scan returns the client's view of the records with the given prefix, sorted by key.
func (s *server) scan(prefix, after string, t time.Time, seen map[string]uint64) []core.Record {
	var out []core.Record
	for key := range s.keys {
		if key <= after || !strings.HasPrefix(key, prefix) {
			continue
		}
		if r := s.view(key, t, seen); r.Version != 0 {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b core.Record) int { return cmp.Compare(a.Key, b.Key) })
	return out
}

// due returns the records that are due in a range.
func (s *server) due(q *core.DueQuery, t time.Time, seen map[string]uint64) []core.Record {
	stripes := map[int]bool{}
	for _, n := range q.Stripes {
		stripes[n] = true
	}
	var out []core.Record
	for key := range s.keys {
		r := s.view(key, t, seen)
		if r.Version == 0 || r.Due.IsZero() || r.Queue != q.Queue || !stripes[r.Stripe] || r.Due.Before(q.From) || !r.Due.Before(q.To) {
			continue
		}
		if r.Due.Equal(q.From) && key <= q.AfterKey {
			continue
		}
		r.Spec = nil
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b core.Record) int { return cmp.Or(a.Due.Compare(b.Due), cmp.Compare(a.Key, b.Key)) })
	return out[:min(len(out), q.Limit)]
}
