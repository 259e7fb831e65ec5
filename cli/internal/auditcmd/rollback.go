package auditcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// NewRollback returns the "job rollback" command.
func NewRollback(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "rollback",
		Usage:     "undo the latest edit of a job, or restore a deleted job",
		ArgsUsage: "ID",
		Description: `Restores the definition that the job had before its latest edit or its deletion. --entry undoes an
earlier edit and all edits after it. belfry job history lists the entries.

A rollback is itself an edit, so a second rollback undoes the first. A restored job keeps its pause
and loses its counts and outcomes. If the job comes from a job file, the next import replaces the
definition again.

  belfry job rollback backup
  belfry job rollback backup --entry v6e7ubt214aacn0i5gmf5vkl`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.StringFlag{Name: "entry", Usage: "undo the edit with this `ID` and all later edits"},
			cmdutil.ActorFlag(),
		),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			job, err := s.Rollback(ctx, c.Args().First(), c.String("entry"))
			if err != nil {
				return cmdutil.WithFlagNames(c, err)
			}
			entry, warnings := explain.Rollback(ctx, s, job.ID)
			result := struct {
				Job        string    `json:"job"`
				Change     string    `json:"change"`
				Definition *core.Job `json:"definition"`
				Warnings   []string  `json:"warnings,omitempty"`
			}{job.ID, "rolled back", &job, warnings}
			return env.Print(c, result, func(w io.Writer) {
				fmt.Fprintln(w, "rolled back", output.Cell(job.ID))
				describeRollback(w, entry, warnings)
			})
		}),
	}
}

// describeRollback writes what a rollback has changed. entry is nil if that is unknown.
func describeRollback(w io.Writer, entry *admintype.AuditEntry, warnings []string) {
	if entry == nil {
		return
	}
	for _, line := range append(warnings, changesOf(entry)...) {
		fmt.Fprintln(w, " ", output.Cell(line))
	}
}
