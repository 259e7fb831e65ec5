package auditcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

const retentionHelp = `The store keeps entries for 90 days, and for each job the latest 50 edits and 50 other operations.
Pods that have an archive move older entries there, and --full includes them. Tasks are not recorded.`

// New returns the "audit" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "audit",
		Usage: "list who changed what, newest first",
		Description: `Lists the changes to jobs, calendars, tokens and maintenance, and the restores and migrations.

` + retentionHelp + `

  belfry audit --since -24h
  belfry audit --by billing-ci --output json`,
		Flags:  listFlags(),
		Action: func(c *cli.Context) error { return list(env, c, "") },
	}
}

// NewHistory returns the "job history" command.
func NewHistory(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "history",
		Usage:     "list who changed a job, and what was changed",
		ArgsUsage: "ID",
		Description: `Lists the job's entries in the audit log, newest first. It also works for a deleted job. For the
job's runs, use belfry runs.

` + retentionHelp + `

  belfry job history backup
  belfry job history backup --edits --output json`,
		Flags:  listFlags(),
		Action: func(c *cli.Context) error { return list(env, c, c.Args().First()) },
	}
}

func listFlags() []cli.Flag {
	return cmdutil.WithGlobalFlags(
		&cli.StringFlag{Name: "since", Usage: "list only the entries since `TIME`, which is an RFC 3339 timestamp or an offset from now such as -7d"},
		&cli.StringFlag{Name: "by", Usage: "list only the changes by the user or token `NAME`"},
		&cli.BoolFlag{Name: "edits", Usage: "list only the entries that created, edited or deleted a job"},
		&cli.IntFlag{Name: "limit", Value: 100, Usage: "maximum `NUMBER` of entries; 0 means no limit"},
		&cli.BoolFlag{Name: "full", Usage: "include the entries in the archive"},
	)
}

func list(env *cmdutil.Env, c *cli.Context, job string) (err error) {
	q, limit := admintype.AuditQuery{Job: job, By: c.String("by"), Edits: c.Bool("edits")}, c.Int("limit")
	if q.Since, err = cmdutil.ParseTime("since", c.String("since"), time.Now()); err != nil {
		return err
	}
	if limit < 0 {
		return cmdutil.Usagef("--limit: %d is negative; use 0 to list all entries", limit)
	} else if limit > 0 {
		q.Limit = limit + 1 // one more entry shows that the list is cut
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		read := s.Audit
		if c.Bool("full") {
			read = s.FullAudit
		}
		out, n := output.NewList(env.Stdout, c.String(cmdutil.FlagOutput), "TIME", "ENTRY", "BY", "ACTION", "SUBJECT", "DETAIL"), 0
		for e, err := range read(ctx, q) {
			if n++; err == nil && n == q.Limit {
				fmt.Fprintf(env.Stderr, "note: only the latest %d entries are listed; use --limit 0 to list all\n", limit)
				break
			}
			if err == nil {
				err = out.Add(&e, func(w io.Writer) { writeEntry(w, &e) })
			}
			if err != nil {
				return out.End(err)
			}
		}
		return out.End(nil)
	})
}

func changesOf(e *admintype.AuditEntry) (lines []string) {
	for _, ch := range e.Changes {
		lines = append(lines, fmt.Sprintf("%s: %s -> %s", ch.Field, explain.Brief(cmp.Or(ch.Old, "unset")), explain.Brief(cmp.Or(ch.New, "unset"))))
	}
	return lines
}

// writeEntry writes one row for the entry, and a further row for each further changed field.
func writeEntry(w io.Writer, e *admintype.AuditEntry) {
	var details []string
	if e.Detail != "" {
		details = append(details, e.Detail)
	}
	details = append(details, changesOf(e)...)
	subject := e.Name
	if e.Kind != admintype.AuditJob {
		subject = strings.TrimSpace(e.Kind + " " + e.Name)
	}
	output.Row(w, explain.UTC(e.Time.Truncate(time.Second)), e.ID, e.By, e.Did, subject, append(details, "")[0])
	for i := 1; i < len(details); i++ {
		output.Row(w, " ", " ", " ", " ", " ", details[i])
	}
}
