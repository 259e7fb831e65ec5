package core

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// A Token is a named grant for the HTTP API. A client presents it with a secret. Alternatively, it
// applies to the users or groups that a reverse proxy has authenticated, and has no secret.
type Token struct {
	Name string `json:"name"`
	Grant

	Users  []string `json:"users,omitempty"`  // user names from a reverse proxy
	Groups []string `json:"groups,omitempty"` // group names from a reverse proxy

	Expires time.Time `json:"expires,omitzero"` // zero means never

	// The Scheduler sets these fields.
	Created time.Time `json:"created,omitzero"`
	By      string    `json:"by,omitempty"`
	Revoked time.Time `json:"revoked,omitzero"`
}

// Valid reports whether the token is neither revoked nor expired at the given time.
func (t *Token) Valid(now time.Time) bool {
	expired := !t.Expires.IsZero() && !now.Before(t.Expires)
	return t.Name != "" && t.Revoked.IsZero() && !expired
}

// A storedToken is the value of a token's record. A revoked token keeps its record, so that a
// restore with Merge cannot bring it back.
type storedToken struct {
	Token

	Hash string `json:"hash,omitempty"` // SHA-256 of the secret, which is random and needs no salt
}

const (
	// TokenPrefix is the beginning of every token's secret.
	TokenPrefix = "belfry_"

	maxTokenName  = 60
	maxTokenItems = 50              // items in each list of a token
	tokenRecheck  = 2 * time.Second // how long a Scheduler uses the tokens that it has read
)

func hashSecret(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

func (t *Token) validate(now time.Time) error {
	var c validate.Errors
	c.Name("name", t.Name, maxTokenName)
	if t.Role < RoleViewer || t.Role > RoleAdmin {
		c.Field("role", "the role is missing", "use viewer, operator, editor or admin")
	}
	c.Add(validate.StorableTime("expires", t.Expires))
	if !t.Expires.IsZero() && !t.Expires.After(now) {
		c.Add(errInThePast("expires", t.Expires))
	}

	badItem := func(item string) bool { return item == "" || len(item) > validate.MaxID }
	checkList := func(field string, list []string) {
		if len(list) > maxTokenItems || slices.ContainsFunc(list, badItem) {
			c.Field(field, "the list is too long, or has an empty or overlong item",
				fmt.Sprintf("use at most %d items of 1 to %d bytes", maxTokenItems, validate.MaxID))
		}
	}
	checkList("prefixes", t.Prefixes)
	checkList("queues", t.Queues)
	checkList("handlers", t.Handlers)
	checkList("users", t.Users)
	checkList("groups", t.Groups)
	return errors.Join(c...)
}

// CreateToken stores a token and returns its secret. Only a hash is stored, so the secret cannot be
// read again. The secret is empty if the token has Users or Groups.
//
// CreateToken returns [ErrExists] if a valid token has the same name.
func (s *Scheduler) CreateToken(ctx context.Context, t Token) (secret string, err error) {
	fail := func(err error) (string, error) { return "", fmt.Errorf("create token %q: %w", t.Name, err) }
	now, err := s.Now(ctx)
	if err == nil {
		err = errors.Join(requireAdmin(ctx), t.validate(now))
	}
	if err != nil {
		return fail(err)
	}

	t.Created = now
	t.By = ActorOf(ctx)
	t.Revoked = time.Time{}
	next := storedToken{Token: t}
	if len(t.Users)+len(t.Groups) == 0 {
		secret = TokenPrefix + t.Name + "_" + strings.ToLower(rand.Text())
		next.Hash = hashSecret(secret)
	}

	err = records.UpdateShared(ctx, s.client, keyspace.TokenPrefix+t.Name, func(old *storedToken) error {
		if old.Valid(now) {
			return fmt.Errorf("%w; revoke it first, or choose another name", ErrExists)
		}
		*old = next
		return nil
	})
	s.tokens.forget()
	if !storeio.Written(err) {
		return fail(err)
	}
	auditErr := s.auditOther(ctx, AuditToken, t.Name, "created", t.auditDetail())
	if err != nil {
		return fail(errors.Join(err, auditErr))
	}
	return secret, auditErr
}

// RevokeToken makes a token invalid on all servers within a few seconds. It returns [ErrNotFound]
// if the token does not exist, or [ErrMigrating] if a migration may still bring it.
func (s *Scheduler) RevokeToken(ctx context.Context, name string) error {
	now, err := s.Now(ctx)
	if err == nil {
		err = requireAdmin(ctx)
	}
	var detail string
	if err == nil {
		err = records.UpdateShared(ctx, s.client, keyspace.TokenPrefix+name, func(t *storedToken) error {
			if t.Name == "" {
				return records.ErrNoEntry
			}
			detail = t.auditDetail()
			t.Hash = ""
			if t.Revoked.IsZero() {
				t.Revoked = now
			}
			return nil
		})
		s.tokens.noteRevoked(name) // even a failed write may have been applied
	}
	s.tokens.forget()
	if err != nil {
		return fmt.Errorf("revoke token %q: %w", name, err)
	}
	return s.auditOther(ctx, AuditToken, name, "revoked", detail)
}

// Tokens returns all tokens, including the revoked and expired ones, sorted by name.
func (s *Scheduler) Tokens(ctx context.Context) ([]Token, error) {
	if err := requireAdmin(ctx); err != nil {
		return nil, fmt.Errorf("list tokens: %w", err)
	}
	stored, _, err := s.readTokens(ctx)
	tokens := make([]Token, len(stored))
	for i := range stored {
		tokens[i] = stored[i].Token
	}
	return tokens, err
}

// readTokens returns the stored tokens, and reports whether a migration or a restore may bring more.
func (s *Scheduler) readTokens(ctx context.Context) (tokens []storedToken, incomplete bool, err error) {
	move, err := s.client.CurrentMove(ctx)
	if err != nil {
		return nil, false, fmt.Errorf("read the tokens: %w", err)
	}
	recs, err := storeio.ListAll(ctx, s.store, ListQuery{Prefix: keyspace.TokenPrefix})
	if err != nil {
		return nil, false, fmt.Errorf("read the tokens: %w", err)
	}
	for i := range recs {
		t, err := records.DecodeShared[storedToken](&recs[i], move)
		if err == nil && t.Name != "" { // an unreadable token grants nothing
			tokens = append(tokens, t)
		}
	}
	return tokens, move.AwaitsTokens(), nil
}
