package cmdutil

import (
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/output"
)

// Names of the global flags.
const (
	FlagBackend = "backend"
	FlagOutput  = "output"
	FlagWait    = "wait"
)

// FlagEveryPod is the name of the --every-pod flag. The argument parser treats this flag specially,
// because no other flag has an optional value.
const FlagEveryPod = "every-pod"

// EnvBackend is the environment variable that provides the default for --backend.
const EnvBackend = "BELFRY_BACKEND"

// GlobalFlags returns the flags that may precede the command name. It returns new flags on each
// call, because urfave/cli stores parsed values in them.
func GlobalFlags() []cli.Flag { return append(backendFlags(), OutputFlag()) }

// WithGlobalFlags returns a command's own flags followed by the global flags.
func WithGlobalFlags(own ...cli.Flag) []cli.Flag { return slices.Concat(own, GlobalFlags()) }

// ChangeFlags is like [WithGlobalFlags] for a command whose change is recorded in the audit log.
func ChangeFlags(own ...cli.Flag) []cli.Flag { return append(WithGlobalFlags(own...), ActorFlag()) }

func backendFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: FlagBackend, Usage: "`URL` of the backend, such as redis://host:6379/0, etcd://host:2379 or raft://a:7000,b:7000. The short forms \"redis\", \"etcd\" and \"raft\" use the backend's default local address. https://host uses a server's API with the token in " + EnvToken + " [$" + EnvBackend + "]"},
		&cli.DurationFlag{Name: FlagWait, Value: 10 * time.Second, Usage: "maximum `DURATION` to wait for each response from the backend"},
	}
}

// OutputFlag returns the --output flag.
func OutputFlag() cli.Flag {
	return &cli.StringFlag{Name: FlagOutput, Aliases: []string{"o"}, Value: output.FormatTable, Usage: "output `FORMAT`: table, json or yaml"}
}

// YesFlag returns the --yes flag, which skips a confirmation prompt.
func YesFlag() cli.Flag { return &cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation"} }

// Arguments returns the positional arguments, or a usage error unless there is exactly one for each
// name.
func Arguments(c *cli.Context, names ...string) ([]string, error) {
	got := c.Args().Slice()
	switch {
	case len(got) < len(names):
		return nil, Usagef("%s is missing; see %s --help", names[len(got)], c.Command.HelpName)
	case len(got) > len(names):
		return nil, Usagef("unexpected argument %q; see %s --help", got[len(names)], c.Command.HelpName)
	}
	return slices.Clone(got), nil
}
