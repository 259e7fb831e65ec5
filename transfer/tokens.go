package transfer

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// TokenWarning returns a warning that names the store's valid tokens, or "" if there are none. Use it
// after the store has returned to a copy of its data that was made at the given time, as it does in
// [Abandon], because the copy lacks later revocations. If the tokens cannot
// be read, the warning reports that.
func TokenWarning(ctx context.Context, store core.Store, copied time.Time) string {
	var tokens []admintype.Token
	s, err := client(store)
	if err == nil {
		tokens, err = admin.New(s).Tokens(ctx)
	}
	if err != nil {
		return fmt.Sprintf("%v; check with belfry token list that no revoked token is valid again", err)
	}

	var names []string
	for i := range tokens {
		if tokens[i].Valid(time.Now()) {
			names = append(names, tokens[i].Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("these tokens are valid now: %s; if you have revoked any of them since %s, run belfry token revoke again",
		strings.Join(names, ", "), copied.UTC().Format(time.RFC3339))
}
