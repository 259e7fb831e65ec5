package web

import (
	"encoding/json"
	"sync"
	"time"
)

// maxCached is the maximum number of entries in a onceCache. Values for further keys are rebuilt on
// every request.
const maxCached = 64

// A onceCache memoizes values that are derived from a snapshot, so that a hundred open dashboards
// cost little more than one.
type onceCache[K comparable, V any] struct {
	mu  sync.Mutex
	all map[K]func() V
}

// get returns the value for key. It calls build only once per key, unless the cache is full.
func (s *onceCache[K, V]) get(key K, build func() V) V {
	s.mu.Lock()
	once, ok := s.all[key]
	if !ok {
		once = sync.OnceValue(build)
		if s.all == nil {
			s.all = map[K]func() V{}
		}
		if len(s.all) < maxCached {
			s.all[key] = once
		}
	}
	s.mu.Unlock()
	return once()
}

// A readResult is the response to a GET request, split into its top-level members, or an error.
type readResult struct {
	members map[string]json.RawMessage // shared between requests; must not be modified
	tag     string
	err     error
}

// read builds the response to a GET request. Responses of cacheable routes are built once per
// snapshot and URL.
func (a *api) read(q *request, to *route) readResult {
	if !to.cacheable {
		return q.readBy(to)
	}
	var err error
	get := q.snapshot
	if to.quick {
		get = q.quickSnapshot
	}
	if q.seen, err = get(); err != nil {
		return readResult{err: err}
	}
	if to.quick && q.seen.Survey.Census != nil {
		return q.readBy(to)
	}
	return q.seen.responses.get(q.URL.RequestURI(), func() readResult { return q.readBy(to) })
}

func (q *request) readBy(to *route) readResult {
	resp, err := to.handle(q)
	if err != nil {
		return readResult{err: err}
	}
	r := readResult{}
	if t, ok := resp.(tagged); ok {
		r.tag = t.tag()
	}
	r.members, r.err = members(resp)
	return r
}

// snapshot returns a recent snapshot for the user's scope.
func (q *request) snapshot() (*snapshot, error) {
	return q.api.snapshots.of(q.Context()).get(q.Context())
}

// quickSnapshot is like snapshot, but in a large cluster the result may hold no jobs. Only the
// updates of a stream wait for a survey.
func (q *request) quickSnapshot() (*snapshot, error) {
	if q.streaming {
		return q.snapshot()
	}
	return q.api.snapshots.of(q.Context()).quick(q.Context())
}

// clock estimates the store's current time without querying the store.
func (x *snapshot) clock() time.Time { return x.Now.Add(time.Since(x.read)) }
