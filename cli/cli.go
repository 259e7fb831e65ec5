package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/cmdline"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/completion"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// Config provides the backends, streams and environment for [Main]. A field that is left at its
// zero value takes its documented default.
type Config struct {
	Backends backend.Openers // URL schemes that --backend accepts; default none

	Stdin  io.Reader // default os.Stdin
	Stdout io.Writer // default os.Stdout
	Stderr io.Writer // receives logs and errors; default os.Stderr

	// Env looks up an environment variable. The default is [os.LookupEnv].
	Env func(name string) (string, bool)

	// Environ is the environment for programs that the exec handler starts. The default is
	// [os.Environ]. The handler removes variables whose names start with "BELFRY_", because those
	// variables may contain the backend password.
	Environ []string

	Version string // shown by "belfry version" and "belfry pods"; default "devel"

	// OnPod is optional, and receives each Scheduler that a command is about to run as a pod.
	OnPod func(*core.Scheduler)
}

// Main runs a belfry command and returns an exit code such as [ExitOK]. The args slice must not
// include the program name. Main writes errors to Config.Stderr, one per line.
//
// Cancelling ctx has the same effect as sending a stop signal:
//
//   - A running pod shuts down gracefully. Main returns ExitOK if all of the pod's runs finish in
//     time.
//   - If the command cannot complete because of the cancellation, Main returns [ExitInterrupted].
func Main(ctx context.Context, args []string, config Config) int {
	cmdline.MakeHelpFlagConcurrent()
	env := newEnv(config)
	defer env.Close()
	app := newApp(env)
	if len(args) > 0 && args[0] == completeCommand {
		completion.Complete(storetype.WithReadOnly(ctx), env, app.Commands, args[1:])
		return ExitOK
	}
	call, err := cmdline.Normalize(app.Commands, args)
	if err == nil {
		env.ArgsBeforeDash = call.ArgsBeforeDash
		for _, flag := range call.Overridden {
			fmt.Fprintf(env.Stderr, "warning: --%s is repeated with different values; the last value applies\n", flag)
		}
		cmdline.AddFlagHelp(app.Commands, call.Args)
		err = app.RunContext(ctx, append([]string{app.Name}, call.Args...))
	}
	if err == nil {
		return ExitOK
	}
	code := exitCode(ctx, err)
	if !errors.Is(err, cmdutil.ErrReported) {
		env.PrintError(call.Path, err)
	}
	return code
}

// newEnv returns the command environment for config, with defaults applied.
func newEnv(config Config) *cmdutil.Env {
	env := &cmdutil.Env{
		Backends:  config.Backends,
		Stdin:     cmp.Or[io.Reader](config.Stdin, os.Stdin),
		Stdout:    cmp.Or[io.Writer](config.Stdout, os.Stdout),
		Stderr:    cmp.Or[io.Writer](config.Stderr, os.Stderr),
		LookupEnv: config.Env,
		Environ:   config.Environ,
		Version:   cmp.Or(config.Version, "devel"),
		OnPod:     config.OnPod,
	}
	if env.OnPod == nil {
		env.OnPod = func(*core.Scheduler) {}
	}
	if env.LookupEnv == nil {
		env.LookupEnv = os.LookupEnv
	}
	if env.Environ == nil {
		env.Environ = os.Environ()
	}
	return env
}
