package web

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/belfry-io/belfry/core/admintype"
)

// maxScopes is the number of scopes whose snapshots are cached.
const maxScopes = 32

// scopedSnapshots keeps a separate cache for each scope. A snapshot is read with the access of the request
// that needs it, so nothing that is derived from it can reveal another team's jobs.
type scopedSnapshots struct {
	all *snapshotCache // for users who may read everything

	mu     sync.Mutex
	scoped map[string]*snapshotCache
}

// of returns the cache for the user of ctx.
func (s *scopedSnapshots) of(ctx context.Context) *snapshotCache {
	access := userOf(ctx).access
	if access.AllowsAll(admintype.RoleViewer) {
		return s.all
	}
	var scopes [][3][]string
	for _, g := range access {
		scopes = append(scopes, [3][]string{g.Prefixes, g.Queues, g.Handlers})
	}
	key, _ := json.Marshal(scopes) //nolint:errchkjson // strings always encode
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.scoped[string(key)]; f != nil {
		return f
	}
	if s.scoped == nil {
		s.scoped = map[string]*snapshotCache{}
	}
	for other := range s.scoped { // evicts at random
		if len(s.scoped) >= maxScopes {
			delete(s.scoped, other)
		}
	}
	f := newSnapshotCache(s.all.reader.Scoped(access))
	s.scoped[string(key)] = f
	return f
}

// invalidate calls [snapshotCache.invalidate] for all scopes.
func (s *scopedSnapshots) invalidate(job string) {
	s.all.invalidate(job)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.scoped {
		f.invalidate(job)
	}
}
