package cli

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/core/storetype"
)

// readCommands returns the commands that open a backend only to read it. The one write that
// remains is that of "task wait", which ends a task that has missed its deadline.
func readCommands() []string {
	return []string{
		"job get", "job list", "job logs", "job export", "job history", "task list", "task wait", "queues", "groups", "runs", "why",
		"pods", "locks", "doctor", "audit", "archive list", "maintenance status", "token list", "upgrade status",
		"backup", "calendar list", "calendar get", "raft members", "raft leader", "raft verify", "raft snapshot",
	}
}

// markReadOnly gives a read-only context to the commands of readCommands, and to every dry run.
func markReadOnly(parent string, commands []*cli.Command) {
	for _, command := range commands {
		name := parent + command.Name
		markReadOnly(name+" ", command.Subcommands)
		act := command.Action
		if act == nil {
			continue
		}
		command.Action = func(c *cli.Context) error {
			if slices.Contains(readCommands(), name) || c.Bool("dry-run") {
				c.Context = storetype.WithReadOnly(c.Context)
			}
			return act(c)
		}
	}
}
