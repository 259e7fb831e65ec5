package core

import (
	"context"
	"crypto/subtle"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/lastverified"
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

var errTokensNotArrived = fmt.Errorf("%w, and this backend has not received the named tokens yet", ErrMigrating)

func (c *tokenCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.until = 0
}

// validTokens returns the tokens that were valid a moment ago and that match. If there are none, it
// asks the store, so that a new token works at once. Only one read is in flight at a time.
//
// If ctx has the mark of package lastverified, validTokens never asks the store.
func (s *Scheduler) validTokens(ctx context.Context, match func(*storedToken) bool) ([]Token, error) {
	c := &s.tokens
	c.mu.Lock()
	defer c.mu.Unlock()

	if lastverified.Is(ctx) {
		return c.verifiedTokens(s.clock.StoreTime().Time(), match), nil
	}
	before := c.started
	for {
		current := c.stored > before // the tokens come from a read that began during this call
		now := s.clock.StoreTime().Time()
		var found []Token
		for i := range c.tokens {
			if !current && s.clock.Now().Mono >= c.until {
				break
			}
			if c.tokens[i].Valid(now) && match(&c.tokens[i]) {
				found = append(found, c.tokens[i].Token)
				c.noteVerified(&c.tokens[i])
			}
		}
		if current && c.incomplete && !slices.ContainsFunc(c.tokens, func(t storedToken) bool { return match(&t) }) {
			return nil, errTokensNotArrived
		}
		if current || len(found) > 0 {
			return found, nil
		}
		if err := s.refreshTokens(ctx); err != nil {
			return nil, err
		}
	}
}

// refreshTokens reads the tokens, or waits for the read in progress. The caller holds the cache's
// lock, which refreshTokens releases meanwhile.
func (s *Scheduler) refreshTokens(ctx context.Context) error {
	c := &s.tokens
	if done := c.reading; done != nil {
		c.mu.Unlock()
		defer c.mu.Lock()
		select {
		case <-done:
		case <-ctx.Done():
		}
		return ctx.Err()
	}

	c.reading = make(chan struct{})
	c.started++
	c.mu.Unlock()

	sent := s.clock.Now().Mono
	_, err := s.Now(ctx) // expiry uses the store's clock
	var all []storedToken
	var incomplete bool
	if err == nil {
		all, incomplete, err = s.readTokens(ctx)
	}

	c.mu.Lock()
	close(c.reading)
	c.reading = nil
	if err == nil {
		c.tokens = all
		c.incomplete = incomplete
		c.until = sent + tokenRecheck
		c.stored = c.started
		c.pruneVerified()
	}
	return err
}

// A TokenExpiredError reports that a secret belongs to an expired token. It matches [ErrNotFound].
type TokenExpiredError struct {
	Name    string
	Expires time.Time
}

func (e *TokenExpiredError) Error() string {
	return fmt.Sprintf("the token %q expired at %s", e.Name, e.Expires.UTC().Format(time.RFC3339))
}

func (*TokenExpiredError) Unwrap() error { return ErrNotFound }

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
	return fmt.Errorf("token %w", ErrNotFound)
}

// Authenticate returns the valid token that has the given secret, or [ErrNotFound]. If the secret
// is correct but has expired, the error is also a [TokenExpiredError]. Authenticate notices a
// revoked token within three seconds.
//
// On standby, and until a migration or a restore has brought the tokens, the error for an unknown
// secret is [ErrMigrating].
func (s *Scheduler) Authenticate(ctx context.Context, secret string) (Token, error) {
	hash := []byte(hashSecret(secret))
	match := func(t *storedToken) bool { return subtle.ConstantTimeCompare([]byte(t.Hash), hash) == 1 }
	found, err := s.validTokens(ctx, match)
	switch {
	case err != nil:
		return Token{}, err
	case len(found) == 0:
		return Token{}, s.tokens.rejection(match)
	}
	return found[0], nil
}

// AccessOf returns the grants of the valid tokens that name the user or one of the groups. Like
// [Scheduler.Authenticate], it returns [ErrMigrating] if there are none but some may still arrive.
func (s *Scheduler) AccessOf(ctx context.Context, user string, groups []string) (Access, error) {
	found, err := s.validTokens(ctx, func(t *storedToken) bool {
		listed := func(group string) bool { return slices.Contains(t.Groups, group) }
		return slices.Contains(t.Users, user) || slices.ContainsFunc(groups, listed)
	})
	access := Access{}
	for i := range found {
		access = append(access, found[i].Grant)
	}
	return access, err
}
