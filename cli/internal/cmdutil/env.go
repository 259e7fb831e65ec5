package cmdutil

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// Env holds the streams, environment and backends of one invocation of belfry. Every command receives it.
type Env struct {
	Backends backend.Openers // URL schemes that --backend accepts

	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer

	LookupEnv func(name string) (string, bool) // looks up an environment variable
	Environ   []string                         // base environment of the programs that the exec handler starts

	Version string // version of belfry

	OnPod func(*core.Scheduler) // receives each Scheduler that a command is about to run

	ArgsBeforeDash int // number of positional arguments before "--"

	log *logWriter // non-blocking writer that replaces Stderr in long-running commands; otherwise nil
}

// Action adapts a function that needs the Env to the action type of urfave/cli.
func (env *Env) Action(run func(*Env, *cli.Context) error) cli.ActionFunc {
	return func(c *cli.Context) error { return run(env, c) }
}

// Close flushes the log and stops its writer, if the command started one.
func (env *Env) Close() { env.log.close() }

// PrintError writes err to standard error. Each line is prefixed with the command path.
func (env *Env) PrintError(path []string, err error) {
	prefix := strings.Join(append([]string{"belfry"}, path...), " ")
	if len(path) > 0 {
		prefix = "belfry: " + strings.Join(path, " ")
	}
	for line := range strings.Lines(err.Error()) {
		if line = strings.TrimSpace(line); line != "" {
			fmt.Fprintf(env.Stderr, "%s: %s\n", prefix, explain.Printable(line))
		}
	}
}

// Hint prints a suggestion for the user on standard error. It prints nothing if standard output or
// standard error is redirected, so scripts never see hints.
func (env *Env) Hint(format string, args ...any) {
	if output.IsTerminal(env.Stderr) && output.IsTerminal(env.Stdout) {
		fmt.Fprintln(env.Stderr, explain.Printable(fmt.Sprintf(format, args...)))
	}
}
