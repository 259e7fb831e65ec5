package cmdline

import (
	"flag"
	"sync"

	"github.com/urfave/cli/v2"
)

// A helpFlag is a --help flag that is safe for concurrent use. urfave/cli has a single global help
// flag and modifies it while parsing, so concurrent calls to Main would race.
type helpFlag struct{ *cli.BoolFlag }

// Apply registers a copy of the flag with set.
func (f helpFlag) Apply(set *flag.FlagSet) error {
	own := *f.BoolFlag
	return own.Apply(set)
}

// MakeHelpFlagConcurrent replaces the global help flag of urfave/cli with a helpFlag. Only the first
// call has an effect.
//
//nolint:gochecknoglobals // it replaces a global of urfave/cli
var MakeHelpFlagConcurrent = sync.OnceFunc(func() {
	if f, ok := cli.HelpFlag.(*cli.BoolFlag); ok {
		cli.HelpFlag = helpFlag{f}
	}
})
