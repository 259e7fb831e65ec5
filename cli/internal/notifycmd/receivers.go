package notifycmd

import (
	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/notify"
)

// FlagFile is the name of the --notify-file flag.
const FlagFile = "notify-file"

// FileFlag returns the --notify-file flag.
func FileFlag() cli.Flag {
	return &cli.StringFlag{Name: FlagFile, Usage: "`FILE` that lists the webhook and email receivers to notify when jobs fail or recover (see \"belfry notify test --help\")"}
}

// maxFileSize is the maximum size of a receivers file, in bytes.
const maxFileSize = 1 << 20

// ReadReceivers reads and parses the file given by --notify-file. It also returns the environment
// variables that the file refers to, even if the file is invalid.
func ReadReceivers(env *cmdutil.Env, c *cli.Context) (config *notify.Config, variables []string, err error) {
	text, err := env.ReadInput(c.String(FlagFile), maxFileSize)
	if err != nil {
		return nil, nil, cmdutil.Usagef("--%s: %w", FlagFile, err)
	}
	variables = notify.Variables(text)
	if config, err = notify.Parse(text, env.LookupEnv); err != nil {
		return nil, variables, cmdutil.Usagef("--%s: %w", FlagFile, err)
	}
	return config, variables, nil
}
