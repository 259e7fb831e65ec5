package transfercmd

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
)

// warnOfHolds names the holds and cordons of a store that has just returned to a copy of its data,
// because they may have come with that copy.
func warnOfHolds(env *cmdutil.Env, c *cli.Context, store core.Store) {
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	var m admin.Maintenance
	s, err := env.NewScheduler(store)
	if err == nil {
		m, err = admin.New(s).Maintenance(ctx)
	}

	var warnings []string
	if err != nil {
		warnings = append(warnings, fmt.Sprintf("%v; check for holds with belfry maintenance status", err))
	}
	for i := range m.Holds {
		warnings = append(warnings, explain.HoldText(&m.Holds[i])+"; end the hold with belfry maintenance resume")
	}
	for _, cordon := range m.Cordons {
		warnings = append(warnings, "pod "+cordon.Pod+" is cordoned; end the cordon with belfry maintenance uncordon")
	}
	output.Warnings(env.Stderr, warnings...)
}
