// Package requestkey passes the idempotency key of an HTTP request to the engine, which starts at most
// one manual run for each key.
package requestkey

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"strings"
)

// New returns the key of the request that the parts identify. It has the format of a generated task
// ID, so that it matches no token's prefix, and sorts after those IDs.
func New(parts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return "vv" + strings.ToLower(base32.HexEncoding.EncodeToString(sum[:]))[:22]
}

type contextKey struct{}

// With returns a copy of ctx that carries a result of [New].
func With(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, contextKey{}, key)
}

// Of returns the key that ctx carries, or "".
func Of(ctx context.Context) string {
	key, _ := ctx.Value(contextKey{}).(string)
	return key
}
