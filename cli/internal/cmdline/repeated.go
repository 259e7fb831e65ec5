package cmdline

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// serverCommands keep running until they are stopped.
//
//nolint:gochecknoglobals // constant table
var serverCommands = []string{"pod", "serve"}

// checkRepeats looks for flags that take one value but were given different values, because the flag
// package would silently keep the last one. It returns a usage error for such a flag.
//
// Wrapper scripts and service files commonly override an earlier global flag or a server's flag, so
// checkRepeats only returns the names of those flags as overridden.
func checkRepeats(command *cli.Command, path []string, given []flagArg) (overridden []string, err error) {
	values := map[string]string{}
	for _, g := range given {
		earlier, repeated := values[g.name]
		values[g.name] = g.value()
		_, repeatable := FindFlag(command.Flags, g.name).(*cli.StringSliceFlag)
		switch {
		case !repeated || repeatable || earlier == g.value() || slices.Contains(overridden, g.name):
		case FindFlag(cmdutil.GlobalFlags(), g.name) != nil || slices.Contains(serverCommands, path[0]):
			overridden = append(overridden, g.name)
		default:
			return nil, cmdutil.Usagef("--%s is repeated with different values, but takes only one; keep one value, or run the command once for each", g.name)
		}
	}
	return overridden, nil
}

// value returns the flag's value. A boolean flag without a value is true.
func (g flagArg) value() string {
	if _, value, joined := strings.Cut(g.tokens[0], "="); joined {
		return value
	}
	if len(g.tokens) > 1 {
		return g.tokens[1]
	}
	return "true"
}
