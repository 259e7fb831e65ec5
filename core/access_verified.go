package core

import (
	"maps"
	"time"

	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A tokenCache remembers which tokens it has verified, so that they can read the metrics while the
// store is down. See package lastverified. Except for noteRevoked, the methods in this file require
// the cache's lock.

// A tokenID distinguishes a token from an earlier token with the same name.
type tokenID struct {
	name, hash string
	created    int64
}

func (t *storedToken) id() tokenID { return tokenID{t.Name, t.Hash, t.Created.UnixMicro()} }

func (c *tokenCache) noteVerified(t *storedToken) {
	if c.stored > c.outdated {
		c.verified = lazymap.Set(c.verified, t.id(), true)
	}
}

// noteRevoked forgets the verification of a token that this Scheduler has revoked, because the store
// may fail before the next read.
func (c *tokenCache) noteRevoked(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outdated = c.started
	maps.DeleteFunc(c.verified, func(id tokenID, _ bool) bool { return id.name == name })
}

// pruneVerified forgets the tokens that the latest read no longer has.
func (c *tokenCache) pruneVerified() {
	var kept map[tokenID]bool
	for i := range c.tokens {
		if id := c.tokens[i].id(); c.verified[id] {
			kept = lazymap.Set(kept, id, true)
		}
	}
	c.verified = kept
}

// verifiedTokens returns the matching tokens that were verified and are valid according to the latest
// read, however old that read is.
func (c *tokenCache) verifiedTokens(now time.Time, match func(*storedToken) bool) []Token {
	var found []Token
	for i := range c.tokens {
		if t := &c.tokens[i]; t.Valid(now) && match(t) && c.verified[t.id()] {
			found = append(found, t.Token)
		}
	}
	return found
}
