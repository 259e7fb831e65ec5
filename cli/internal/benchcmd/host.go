package benchcmd

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// hostCommandName is the internal command that the child processes of a benchmark run.
const hostCommandName = "bench-host"

// NewHost returns the hidden "bench-host" command, which runs the pods of a benchmark.
func NewHost(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:   hostCommandName,
		Usage:  "run a child process of belfry bench",
		Hidden: true,
		Flags:  []cli.Flag{&cli.BoolFlag{Name: "quiet", Usage: "log only errors"}},
		Action: func(c *cli.Context) error {
			level := slog.LevelWarn
			if c.Bool("quiet") {
				level = slog.LevelError
			}
			log := slog.New(slog.NewTextHandler(env.Stderr, &slog.HandlerOptions{Level: level}))
			if err := bench.Host(backend.WithLogger(c.Context, log), env.Stdin, env.Stdout, env.OpenStore, log, env.OnPod); err != nil {
				return errors.Join(cmdutil.ErrReported, err) // Host has reported the error to the parent process
			}
			return nil
		},
	}
}

// hostProcess returns a function that prepares a child process of this executable with the given arguments.
func hostProcess(env *cmdutil.Env, args ...string) func(context.Context) *exec.Cmd {
	return func(ctx context.Context) *exec.Cmd {
		path, err := os.Executable()
		if err != nil {
			path = os.Args[0]
		}
		cmd := exec.CommandContext(ctx, path, args...)
		cmd.Args[0] = os.Args[0]
		cmd.Stderr = env.Stderr
		return cmd
	}
}
