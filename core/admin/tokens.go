package admin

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

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// A storedToken is the value of a token's record. A revoked token keeps its record, so that a
// restore with Merge cannot bring it back.
type storedToken struct {
	admintype.Token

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

func checkToken(t *admintype.Token, now time.Time) error {
	var c validate.Errors
	c.Name("name", t.Name, maxTokenName)
	if t.Role < admintype.RoleViewer || t.Role > admintype.RoleAdmin {
		c.Field("role", "the role is missing", "use viewer, operator, editor or admin")
	}
	c.Add(validate.StorableTime("expires", t.Expires))
	if !t.Expires.IsZero() && !t.Expires.After(now) {
		c.Add(validate.ErrInThePast("expires", t.Expires))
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
// CreateToken returns [core.ErrExists] if a valid token has the same name.
func (c *Client) CreateToken(ctx context.Context, t admintype.Token) (secret string, err error) {
	fail := func(err error) (string, error) { return "", fmt.Errorf("create token %q: %w", t.Name, err) }
	now, err := c.Now(ctx)
	if err == nil {
		err = errors.Join(authz.RequireAdmin(ctx), checkToken(&t, now))
	}
	if err != nil {
		return fail(err)
	}

	t.Created = now
	t.By = authz.ActorOf(ctx)
	t.Revoked = time.Time{}
	next := storedToken{Token: t}
	if len(t.Users)+len(t.Groups) == 0 {
		secret = TokenPrefix + t.Name + "_" + strings.ToLower(rand.Text())
		next.Hash = hashSecret(secret)
	}

	err = records.UpdateShared(ctx, c.client, keyspace.TokenPrefix+t.Name, func(old *storedToken) error {
		if old.Valid(now) {
			return fmt.Errorf("%w; revoke it first, or choose another name", core.ErrExists)
		}
		*old = next
		return nil
	})
	c.tokens.forget()
	if !storeio.Written(err) {
		return fail(err)
	}
	auditErr := c.audit.Add(ctx, admintype.AuditToken, t.Name, "created", tokenDetail(&t))
	if err != nil {
		return fail(errors.Join(err, auditErr))
	}
	return secret, auditErr
}

// RevokeToken makes a token invalid on all servers within a few seconds. It returns [core.ErrNotFound]
// if the token does not exist, or [core.ErrMigrating] if a migration may still bring it.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	now, err := c.Now(ctx)
	if err == nil {
		err = authz.RequireAdmin(ctx)
	}
	var detail string
	if err == nil {
		err = records.UpdateShared(ctx, c.client, keyspace.TokenPrefix+name, func(t *storedToken) error {
			if t.Name == "" {
				return records.ErrNoEntry
			}
			detail = tokenDetail(&t.Token)
			t.Hash = ""
			if t.Revoked.IsZero() {
				t.Revoked = now
			}
			return nil
		})
		c.tokens.noteRevoked(name) // even a failed write may have been applied
	}
	c.tokens.forget()
	if err != nil {
		return fmt.Errorf("revoke token %q: %w", name, err)
	}
	return c.audit.Add(ctx, admintype.AuditToken, name, "revoked", detail)
}

// Tokens returns all tokens, including the revoked and expired ones, sorted by name.
func (c *Client) Tokens(ctx context.Context) ([]admintype.Token, error) {
	if err := authz.RequireAdmin(ctx); err != nil {
		return nil, fmt.Errorf("list tokens: %w", err)
	}
	stored, _, err := c.readTokens(ctx)
	tokens := make([]admintype.Token, len(stored))
	for i := range stored {
		tokens[i] = stored[i].Token
	}
	return tokens, err
}

// readTokens returns the stored tokens, and reports whether a migration or a restore may bring more.
func (c *Client) readTokens(ctx context.Context) (tokens []storedToken, incomplete bool, err error) {
	move, err := c.client.CurrentMove(ctx)
	if err != nil {
		return nil, false, fmt.Errorf("read the tokens: %w", err)
	}
	recs, err := storeio.ListAll(ctx, c.store, core.ListQuery{Prefix: keyspace.TokenPrefix})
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

// tokenDetail describes in JSON who has which access through the token, and until when.
func tokenDetail(t *admintype.Token) string {
	return string(format.MarshalPlain(struct {
		Role     admintype.Role `json:"role"`
		Expires  time.Time      `json:"expires,omitzero"`
		Users    []string       `json:"users,omitempty"`
		Groups   []string       `json:"groups,omitempty"`
		Prefixes []string       `json:"prefixes,omitempty"`
		Queues   []string       `json:"queues,omitempty"`
		Handlers []string       `json:"handlers,omitempty"`
	}{t.Role, t.Expires.UTC(), t.Users, t.Groups, t.Prefixes, t.Queues, t.Handlers}))
}
