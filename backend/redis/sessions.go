package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// Sessions are stored as ordinary records through the embedded RecordLocker. Each heartbeat is one
// Apply, whose response includes the server time. Key expiry is not used, because a clock jump or a
// failover could expire a session before its TTL had really elapsed.
var _ core.Locker = (*core.RecordLocker)(nil)

// OpenSession implements [core.Locker]. Only a pod opens a session, so this client's reads maintain
// the group index from then on.
func (s *Store) OpenSession(ctx context.Context, session core.Session) (core.Session, error) {
	s.isPod.Store(true)
	return s.RecordLocker.OpenSession(ctx, session)
}

// maxSessionsPerShard limits how many keys scanSessions reads from one shard. If a shard reaches
// the limit, sessions are listed in pages instead.
const maxSessionsPerShard = 100

// sessionRecords wraps a Store for its RecordLocker. It sends requests on reserved connections and
// has a faster session listing.
type sessionRecords struct{ *Store }

type sessionRequestKey struct{}

// sessionRequest returns a context whose requests use the connections reserved for sessions.
func sessionRequest(ctx context.Context) context.Context {
	return context.WithValue(ctx, sessionRequestKey{}, true)
}

func isSessionRequest(ctx context.Context) bool { return ctx.Value(sessionRequestKey{}) != nil }

// Apply implements [core.Records].
func (s sessionRecords) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	return s.Store.Apply(sessionRequest(ctx), ops)
}

// Get implements [core.Records].
func (s sessionRecords) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return s.Store.Get(sessionRequest(ctx), q)
}

// ListPage returns a page of session records. It normally fetches all sessions with one Redis
// command and returns them as a single page. ListPage falls back to [Store.List] on a Redis
// Cluster, or when there are too many sessions to fetch with one command.
func (s sessionRecords) ListPage(ctx context.Context, q core.ListQuery) (page []core.Record, last bool, err error) {
	ctx = sessionRequest(ctx)
	if q.After == "" && !s.layout.cluster {
		all, err := read(ctx, s.Store, func(ctx context.Context, r *readPipeline) (*sessionList, error) {
			return s.listSessions(ctx, r, q.Prefix)
		})
		if err != nil {
			return nil, true, err
		}
		if all != nil {
			page, err = all.records()
			return page, true, err
		}
	}
	page, err = s.List(ctx, q)
	return page, len(page) == 0, err
}

// A sessionList is an immutable snapshot of all session records on a server.
type sessionList struct {
	from   *nodePool
	name   string   // token that changes when a session is added or removed; empty if unavailable
	keys   []string // record keys, grouped by shard
	values []string
}

// records returns the session records sorted by key.
func (l *sessionList) records() ([]core.Record, error) {
	recs := make([]core.Record, len(l.keys))
	for i, key := range l.keys {
		var err error
		if recs[i], err = parseRecord(key, l.values[i]); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(recs, func(a, b core.Record) int { return strings.Compare(a.Key, b.Key) })
	return recs, nil
}

// listSessions returns all records with the prefix, or nil if they do not fit in one command. While
// no session is added or removed, it rereads only the keys from the previous listing, which avoids
// scanning every shard.
func (s *Store) listSessions(ctx context.Context, r *readPipeline, prefix string) (*sessionList, error) {
	node := r.view.nodes[0]
	var l *sessionList
	var err error
	if known := s.sessions.Load(); known != nil && known.from == node {
		l, err = s.rereadSessions(ctx, known)
	}
	if l == nil && err == nil {
		l, err = s.scanSessions(ctx, node, prefix)
	}
	if err != nil {
		r.failed = append(r.failed, failure{node, err})
		return nil, err
	}
	if l != nil && l.name != "" {
		s.sessions.Store(l)
	}
	return l, nil
}

// rereadSessions returns the current values of the sessions in l. It returns nil if a session has
// been added or removed since l was read.
func (s *Store) rereadSessions(ctx context.Context, l *sessionList) (*sessionList, error) {
	names, args := []string{s.layout.epoch(0)}, []any{l.name}
	for from := 0; from < len(l.keys); {
		shard, to := shardOf(l.keys[from]), from+1
		for to < len(l.keys) && shardOf(l.keys[to]) == shard {
			to++
		}
		names, args = append(names, s.layout.state(shard)), append(args, to-from)
		for i := from; i < to; i++ {
			version, _, _ := strings.Cut(l.values[i], " ")
			args = append(args, l.keys[i], version)
		}
		from = to
	}
	values, err := s.rereadSessionsScript.Run(ctx, l.from.clientFor(ctx), names, args...).StringSlice()
	if errors.Is(err, goredis.Nil) {
		return nil, nil //nolint:nilnil // nil means that the list is out of date
	}
	if err != nil {
		return nil, err
	}
	if len(values) != len(l.keys) {
		return nil, fmt.Errorf("cannot list sessions: got %d results for %d keys", len(values), len(l.keys))
	}
	for i, v := range values {
		if v == "" {
			values[i] = l.values[i]
		}
	}
	return &sessionList{from: l.from, name: l.name, keys: l.keys, values: values}, nil
}

// scanSessions scans all shards for records with the prefix. It returns nil if they do not fit in
// one command.
func (s *Store) scanSessions(ctx context.Context, n *nodePool, prefix string) (*sessionList, error) {
	names := make([]string, 1+2*shards)
	names[0] = s.layout.epoch(0)
	for i := range shards {
		names[1+i], names[1+shards+i] = s.layout.keys(i), s.layout.state(i)
	}
	lo, hi := lexRange(prefix)
	answer, err := s.scanSessionsScript.Run(ctx, n.clientFor(ctx), names, lo, hi, maxSessionsPerShard, table.PageBytes).StringSlice()
	if errors.Is(err, goredis.Nil) {
		return nil, nil //nolint:nilnil // nil means that there are too many sessions
	}
	if err != nil {
		return nil, err
	}
	l := &sessionList{from: n, name: answer[0]}
	for i := 1; i+1 < len(answer); i += 2 {
		l.keys, l.values = append(l.keys, answer[i]), append(l.values, answer[i+1])
	}
	return l, nil
}
