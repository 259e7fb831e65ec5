package jobdef

import "sync"

// A Cache caches job definitions by key and revision. Most of its capacity is reserved for jobs
// that fire more than once a minute. Other jobs can be very numerous, and their definitions are
// usually evicted before they are needed again.
type Cache struct{ fast, slow specTier }

// NewCache returns an empty cache, which is safe for concurrent use.
func NewCache() *Cache {
	return &Cache{fast: specTier{limit: fastSpecBytes}, slow: specTier{limit: slowSpecBytes}}
}

// Size limits in bytes for one generation of each tier.
const (
	fastSpecBytes = 24 << 20
	slowSpecBytes = 4 << 20
)

// specOverhead is the approximate number of bytes that a decoded definition uses in addition to its
// encoded size.
const specOverhead = 600

// Get returns the cached definition for key, or nil if revision rev is not cached.
func (c *Cache) Get(key string, rev uint64) *Spec {
	if s := c.fast.get(key, rev); s != nil {
		return s
	}
	return c.slow.get(key, rev)
}

// Put caches a definition under key.
func (c *Cache) Put(key string, spec *Spec) {
	if spec.Fast() {
		c.fast.put(key, spec)
		return
	}
	c.slow.put(key, spec)
}

// Clear removes all definitions.
func (c *Cache) Clear() {
	c.fast.clear()
	c.slow.clear()
}

// A specTier is a size-limited cache with two generations. When the young generation is full, it
// replaces the old one. This evicts the definitions that were not used while the young generation
// filled.
type specTier struct {
	limit int // maximum size of the young generation, in bytes

	mu         sync.Mutex
	young, old map[string]*Spec
	size       int
}

func (t *specTier) get(key string, rev uint64) *Spec {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.young[key]; s != nil {
		if s.Rev == rev {
			return s
		}
		return nil
	}
	if s := t.old[key]; s != nil && s.Rev == rev {
		t.add(key, s)
		return s
	}
	return nil
}

func (t *specTier) put(key string, spec *Spec) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(key, spec)
}

func (t *specTier) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.young = nil
	t.old = nil
	t.size = 0
}

func (t *specTier) add(key string, spec *Spec) {
	if t.size > t.limit || t.young == nil {
		t.old = t.young
		t.young = map[string]*Spec{}
		t.size = 0
	}
	if old := t.young[key]; old != nil {
		t.size -= old.size + specOverhead
	}
	t.young[key] = spec
	t.size += spec.size + specOverhead
}
