package transfercmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// warnOfTokens names the valid tokens of a store that has just returned to a copy of its data,
// because the copy lacks later revocations.
func warnOfTokens(env *cmdutil.Env, c *cli.Context, store core.Store, copied time.Time) {
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	var tokens []core.Token
	s, err := env.NewScheduler(store)
	if err == nil {
		tokens, err = s.Tokens(ctx)
	}
	if err != nil {
		printWarnings(env.Stderr, []string{fmt.Sprintf("%v; check with belfry token list that no revoked token is valid again", err)})
		return
	}

	var names []string
	for i := range tokens {
		if tokens[i].Valid(time.Now()) {
			names = append(names, tokens[i].Name)
		}
	}
	if len(names) > 0 {
		printWarnings(env.Stderr, []string{fmt.Sprintf("these tokens are valid now: %s; if you have revoked any of them since %s, run belfry token revoke again",
			strings.Join(names, ", "), explain.UTC(copied.Truncate(time.Second)))})
	}
}
