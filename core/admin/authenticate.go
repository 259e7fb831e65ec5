package admin

import (
	"context"
	"crypto/subtle"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// A tokenCache holds the result of the latest read of all tokens.
type tokenCache struct {
	mu      sync.Mutex
	tokens  []storedToken
	until   time.Duration // monotonic time
	reading chan struct{} // closed when the read in progress ends; nil if there is none
	started int           // number of reads that have started
	stored  int           // number of the read that returned tokens

	incomplete bool // a migration or a restore may bring more tokens

	verified map[tokenID]bool // the tokens that a client has used; a subset of tokens
	outdated int              // number of the last read that may lack a revocation by this Scheduler
}

var errTokensNotArrived = fmt.Errorf("%w, and this backend has not received the named tokens yet", core.ErrMigrating)

func (c *tokenCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.until = 0
}

// validTokens returns the tokens that were valid a moment ago and that match. If there are none, it
// asks the store, so that a new token works at once. Only one read is in flight at a time.
func (c *Client) validTokens(ctx context.Context, match func(*storedToken) bool) ([]admintype.Token, error) {
	cache := &c.tokens
	cache.mu.Lock()
	defer cache.mu.Unlock()

	before := cache.started
	for {
		current := cache.stored > before // the tokens come from a read that began during this call
		now := c.clock.StoreTime().Time()
		var found []admintype.Token
		for i := range cache.tokens {
			if !current && c.clock.Now().Mono >= cache.until {
				break
			}
			if cache.tokens[i].Valid(now) && match(&cache.tokens[i]) {
				found = append(found, cache.tokens[i].Token)
				cache.noteVerified(&cache.tokens[i])
			}
		}
		if current && cache.incomplete && !slices.ContainsFunc(cache.tokens, func(t storedToken) bool { return match(&t) }) {
			return nil, errTokensNotArrived
		}
		if current || len(found) > 0 {
			return found, nil
		}
		if err := c.refreshTokens(ctx); err != nil {
			return nil, err
		}
	}
}

// refreshTokens reads the tokens, or waits for the read in progress. The caller holds the cache's
// lock, which refreshTokens releases meanwhile.
func (c *Client) refreshTokens(ctx context.Context) error {
	cache := &c.tokens
	if done := cache.reading; done != nil {
		cache.mu.Unlock()
		defer cache.mu.Lock()
		select {
		case <-done:
		case <-ctx.Done():
		}
		return ctx.Err()
	}

	cache.reading = make(chan struct{})
	cache.started++
	cache.mu.Unlock()

	sent := c.clock.Now().Mono
	_, err := c.Now(ctx) // expiry uses the store's clock
	var all []storedToken
	var incomplete bool
	if err == nil {
		all, incomplete, err = c.readTokens(ctx)
	}

	cache.mu.Lock()
	close(cache.reading)
	cache.reading = nil
	if err == nil {
		cache.tokens = all
		cache.incomplete = incomplete
		cache.until = sent + tokenRecheck
		cache.stored = cache.started
		cache.pruneVerified()
	}
	return err
}

// A TokenExpiredError reports that a secret belongs to an expired token. It matches [core.ErrNotFound].
type TokenExpiredError struct {
	Name    string
	Expires time.Time
}

func (e *TokenExpiredError) Error() string {
	return fmt.Sprintf("the token %q expired at %s", e.Name, e.Expires.UTC().Format(time.RFC3339))
}

func (*TokenExpiredError) Unwrap() error { return core.ErrNotFound }

// rejection returns the error for a secret that matches no valid token. A revoked token has no
// hash, so its secret is unknown.
func (c *tokenCache) rejection(match func(*storedToken) bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.tokens {
		t := &c.tokens[i]
		if match(t) && t.Revoked.IsZero() && !t.Expires.IsZero() {
			return &TokenExpiredError{Name: t.Name, Expires: t.Expires}
		}
	}
	return fmt.Errorf("token %w", core.ErrNotFound)
}

// Authenticate returns the valid token that has the given secret, or [core.ErrNotFound]. If the secret
// is correct but has expired, the error is also a [TokenExpiredError]. Authenticate notices a
// revoked token within three seconds.
//
// On standby, and until a migration or a restore has brought the tokens, the error for an unknown
// secret is [core.ErrMigrating].
func (c *Client) Authenticate(ctx context.Context, secret string) (admintype.Token, error) {
	return c.authenticate(ctx, secret, c.validTokens)
}

// A tokenFinder returns the valid tokens that match.
type tokenFinder func(ctx context.Context, match func(*storedToken) bool) ([]admintype.Token, error)

func (c *Client) authenticate(ctx context.Context, secret string, find tokenFinder) (admintype.Token, error) {
	hash := []byte(hashSecret(secret))
	match := func(t *storedToken) bool { return subtle.ConstantTimeCompare([]byte(t.Hash), hash) == 1 }
	found, err := find(ctx, match)
	switch {
	case err != nil:
		return admintype.Token{}, err
	case len(found) == 0:
		return admintype.Token{}, c.tokens.rejection(match)
	}
	return found[0], nil
}

// AccessOf returns the grants of the valid tokens that name the user or one of the groups. Like
// [Client.Authenticate], it returns [core.ErrMigrating] if there are none but some may still arrive.
func (c *Client) AccessOf(ctx context.Context, user string, groups []string) (Access, error) {
	return accessOf(ctx, user, groups, c.validTokens)
}

func accessOf(ctx context.Context, user string, groups []string, find tokenFinder) (Access, error) {
	found, err := find(ctx, func(t *storedToken) bool {
		listed := func(group string) bool { return slices.Contains(t.Groups, group) }
		return slices.Contains(t.Users, user) || slices.ContainsFunc(groups, listed)
	})
	access := Access{}
	for i := range found {
		access = append(access, found[i].Grant)
	}
	return access, err
}
