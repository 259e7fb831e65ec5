package admin

import (
	"context"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A tokenCache remembers which tokens it has verified, so that they can read the metrics while the
// store is down. Except for noteRevoked, its methods in this file require
// the cache's lock.

// A LastVerified checks credentials without the store. It accepts only the tokens that its Client has
// verified earlier, and that have neither expired nor been seen revoked. Such a token may have been
// revoked since, so use it only for reading the metrics during an outage.
type LastVerified struct{ Client *Client }

// Authenticate is like [Client.Authenticate].
func (v LastVerified) Authenticate(ctx context.Context, secret string) (admintype.Token, error) {
	return v.Client.authenticate(ctx, secret, v.find)
}

// AccessOf is like [Client.AccessOf].
func (v LastVerified) AccessOf(ctx context.Context, user string, groups []string) (Access, error) {
	return accessOf(ctx, user, groups, v.find)
}

func (v LastVerified) find(_ context.Context, match func(*storedToken) bool) ([]admintype.Token, error) {
	cache := &v.Client.tokens
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return cache.verifiedTokens(v.Client.clock.StoreTime().Time(), match), nil
}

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
func (c *tokenCache) verifiedTokens(now time.Time, match func(*storedToken) bool) []admintype.Token {
	var found []admintype.Token
	for i := range c.tokens {
		if t := &c.tokens[i]; t.Valid(now) && match(t) && c.verified[t.id()] {
			found = append(found, t.Token)
		}
	}
	return found
}
