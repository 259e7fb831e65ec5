package transfercmd

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/transfer"
)

// warnOfTokens names the valid tokens of a store that has just returned to a copy of its data,
// because the copy lacks later revocations.
func warnOfTokens(env *cmdutil.Env, c *cli.Context, store core.Store, copied time.Time) {
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	if warning := transfer.TokenWarning(ctx, store, copied); warning != "" {
		output.Warnings(env.Stderr, warning)
	}
}
