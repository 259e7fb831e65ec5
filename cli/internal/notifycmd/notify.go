package notifycmd

import (
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/notify"
)

// New returns the "notify" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "notify",
		Usage: "test the notifications that are sent when jobs fail or recover",
		Subcommands: []*cli.Command{{
			Name:  "test",
			Usage: "send a test notification and show each receiver's response",
			Description: `Pods that run with --notify-file notify the receivers in that file when a job fails with no retries
left, has no pod that can run it, has not succeeded for too long, or recovers.

This command sends a test notification to each receiver. If the receiver opens incidents, as PagerDuty
does, a second notification resolves the test incident. The exit code is 1 if any delivery fails.

  # notify.yaml
  receivers:
    - type: slack    # or discord, ntfy, pagerduty
      url: ${env:SLACK_URL}

  belfry notify test --notify-file notify.yaml
  belfry pod --notify-file notify.yaml`,
			Flags:  cmdutil.WithGlobalFlags(FileFlag()),
			Action: env.Action(runTest),
		}},
	}
}

func runTest(env *cmdutil.Env, c *cli.Context) error {
	if _, err := cmdutil.OutputFormat(c); err != nil {
		return err
	}
	if !c.IsSet(FlagFile) {
		return cmdutil.Usagef("--%s is missing; specify the file that lists the notification receivers for your pods", FlagFile)
	}
	config, _, err := ReadReceivers(env, c)
	if err != nil {
		return err
	}
	for _, warning := range config.Warnings() {
		fmt.Fprintln(env.Stderr, "warning:", warning)
	}
	config.Logger = slog.New(slog.DiscardHandler) // a command prints warnings as text instead of log records
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	var store core.Store
	var s *core.Scheduler
	if slices.ContainsFunc(config.Receivers, func(r notify.Receiver) bool { return r.Handler != "" }) { // a handler receiver runs as a job, so it needs the backend
		url, err := env.BackendURL(c)
		if err != nil {
			return err
		}
		if store, err = env.OpenAsClient(ctx, url); err != nil {
			return err
		}
		defer store.Close() //nolint:errcheck // no writes are pending
		if s, err = env.NewScheduler(store); err != nil {
			return err
		}
	}
	n, err := notify.New(store, s, config)
	if err != nil {
		return err
	}
	replies := n.Test(ctx)
	failed := slices.ContainsFunc(replies, func(r notify.Reply) bool { return r.Error != "" })
	return env.PrintCheck(c, replies, func(w io.Writer) {
		for _, r := range replies {
			if r.Error != "" {
				fmt.Fprintf(w, "%s: delivery failed: %s\n", output.Cell(r.Receiver), output.Cell(r.Error))
				continue
			}
			fmt.Fprintf(w, "%s: %s\n", output.Cell(r.Receiver), output.Cell(r.Answer))
		}
	}, failed)
}
