package storage

import (
	"sync"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
)

const (
	maxCachedEntries = 512      // enough for followers that lag slightly
	maxCachedBytes   = 16 << 20 // total size limit, which the cache in hashicorp/raft lacks
)

// cachedLogStore keeps the latest entries of a log store in memory.
type cachedLogStore struct {
	hraft.LogStore

	mu     sync.RWMutex
	latest []*hraft.Log // consecutive entries, oldest first
	bytes  int64
}

// IsMonotonic implements [hraft.MonotonicLogStore].
func (c *cachedLogStore) IsMonotonic() bool { return IsMonotonic(c.LogStore) }

func (c *cachedLogStore) GetLog(index uint64, log *hraft.Log) error {
	c.mu.RLock()
	if n := uint64(len(c.latest)); n > 0 && index >= c.latest[0].Index && index-c.latest[0].Index < n {
		*log = *c.latest[index-c.latest[0].Index]
		c.mu.RUnlock()
		return nil
	}
	c.mu.RUnlock()
	return c.LogStore.GetLog(index, log)
}

func (c *cachedLogStore) StoreLog(log *hraft.Log) error { return c.StoreLogs([]*hraft.Log{log}) }

func (c *cachedLogStore) StoreLogs(logs []*hraft.Log) error {
	if err := c.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, log := range logs {
		if n := len(c.latest); n > 0 && log.Index != c.latest[n-1].Index+1 {
			c.drop(n)
		}
		c.latest = append(c.latest, log)
		c.bytes += codec.EntrySize(log)
	}
	old := 0
	for left := c.bytes; left > maxCachedBytes || len(c.latest)-old > maxCachedEntries; old++ {
		left -= codec.EntrySize(c.latest[old])
	}
	c.drop(old)
	return nil
}

// drop evicts the oldest n entries. The caller must hold c.mu.
func (c *cachedLogStore) drop(n int) {
	for _, log := range c.latest[:n] {
		c.bytes -= codec.EntrySize(log)
	}
	clear(c.latest[:n]) // release the entries, because the backing array stays in use
	c.latest = c.latest[n:]
}

func (c *cachedLogStore) DeleteRange(first, last uint64) error {
	c.mu.Lock()
	if len(c.latest) > 0 && last >= c.latest[0].Index { // compaction rarely reaches the cached entries
		c.drop(len(c.latest))
	}
	c.mu.Unlock()
	return c.LogStore.DeleteRange(first, last)
}
