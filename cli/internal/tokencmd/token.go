package tokencmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// New returns the "token" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "token",
		Usage: "manage named tokens for the dashboard and the HTTP API",
		Description: `A token has a role, and it can be limited to job ID prefixes, queues and handlers. Tokens apply only
to HTTP. Whoever can connect to the store itself can do everything.`,
		Subcommands: []*cli.Command{createCommand(env), listCommand(env), revokeCommand(env)},
	}
}

func createCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "create",
		Usage:     "create a token and print its secret",
		ArgsUsage: "NAME",
		Description: `Prints the secret once. The store keeps only a hash. NAME appears in the audit log.

Each role includes the roles before it:

  viewer    reads jobs, runs, logs and the audit log
  operator  also pauses, skips, runs, backfills, cancels and retries
  editor    also creates, changes and deletes jobs, tasks and calendars
  admin     also manages tokens and maintenance

A job is in the token's scope if it matches --prefix, --queue and --handler. A token without these
flags covers all jobs.

With --user or --group, the token has no secret. It applies to the users that a reverse proxy has
authenticated (see --http-user-header in belfry serve --help).

  belfry token create billing-ci --role editor --prefix billing/ --queue billing --expires +90d
  belfry token create support --role viewer --group support`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.StringFlag{Name: "role", Usage: "`ROLE`: viewer, operator, editor or admin; required"},
			&cli.StringSliceFlag{Name: "prefix", Usage: "limit the token to the jobs and tasks whose IDs start with `PREFIX`; repeatable"},
			&cli.StringSliceFlag{Name: "queue", Usage: "limit the token to the jobs in the queue `NAME`; repeatable"},
			&cli.StringSliceFlag{Name: "handler", Usage: "limit the token to the jobs with the handler `NAME`; repeatable"},
			&cli.StringSliceFlag{Name: "user", Usage: "apply the token to the reverse proxy's user `NAME`; repeatable"},
			&cli.StringSliceFlag{Name: "group", Usage: "apply the token to the reverse proxy's group `NAME`; repeatable"},
			&cli.StringFlag{Name: "expires", Usage: "expire the token at `TIME`, which is an RFC 3339 timestamp or an offset from now such as +90d"},
			cmdutil.ActorFlag(),
		),
		Action: env.Action(runCreate),
	}
}

func runCreate(env *cmdutil.Env, c *cli.Context) (err error) {
	t := admintype.Token{
		Name: c.Args().First(), Users: c.StringSlice("user"), Groups: c.StringSlice("group"),
		Prefixes: c.StringSlice("prefix"), Queues: c.StringSlice("queue"), Handlers: c.StringSlice("handler"),
	}
	if t.Expires, err = cmdutil.TimeFlag(c, "expires"); err != nil {
		return err
	}
	if err := cmdutil.SetText(c, "role", &t.Role); err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		secret, err := s.CreateToken(ctx, t)
		if err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		result := struct {
			Name   string `json:"name"`
			Secret string `json:"secret,omitempty"`
		}{t.Name, secret}
		for _, warning := range explain.GrantWarnings(&t.Grant) {
			fmt.Fprintln(env.Stderr, "warning:", warning)
		}
		if secret != "" {
			defer env.Hint("Save this secret now. It cannot be shown again.")
		}
		return env.Print(c, result, func(w io.Writer) { fmt.Fprintln(w, cmp.Or(secret, "created "+t.Name)) })
	})
}

func listCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the tokens, without their secrets",
		Description: "  belfry token list",
		Flags:       cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			tokens, err := s.Tokens(ctx)
			if err != nil {
				return err
			}
			now, err := s.Now(ctx)
			if err != nil {
				return err
			}
			return env.Print(c, append([]admintype.Token{}, tokens...), func(w io.Writer) {
				output.Row(w, "NAME", "ROLE", "STATE", "CREATED BY", "SCOPE")
				for i := range tokens {
					t := &tokens[i]
					output.Row(w, t.Name, t.Role, stateOf(t, now), t.By, scopeOf(t))
				}
			})
		}),
	}
}

func stateOf(t *admintype.Token, now time.Time) string {
	switch {
	case !t.Revoked.IsZero():
		return "revoked"
	case !t.Valid(now):
		return "expired"
	case !t.Expires.IsZero():
		return "valid until " + explain.UTC(t.Expires.Truncate(time.Second))
	}
	return "valid"
}

func scopeOf(t *admintype.Token) string {
	var parts []string
	add := func(title string, list []string) {
		if len(list) > 0 {
			parts = append(parts, title+" "+strings.Join(list, ","))
		}
	}
	add("prefix", t.Prefixes)
	add("queue", t.Queues)
	if add("handler", t.Handlers); len(parts) == 0 {
		parts = []string{"all jobs"}
	}
	add("for user", t.Users)
	add("for group", t.Groups)
	return strings.Join(parts, "; ")
}

func revokeCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:        "revoke",
		Usage:       "revoke a token",
		ArgsUsage:   "NAME",
		Description: "The token stops working within 5 seconds, also in open dashboards.\n\n  belfry token revoke billing-ci",
		Flags:       cmdutil.ChangeFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			name := c.Args().First()
			if err := s.RevokeToken(ctx, name); errors.Is(err, core.ErrNotFound) {
				return fmt.Errorf("%w; use \"belfry token list\" to see all tokens", err)
			} else if err != nil {
				return err
			}
			return env.Print(c, map[string]string{"name": name, "change": "revoked"}, func(w io.Writer) { fmt.Fprintln(w, "revoked", output.Cell(name)) })
		}),
	}
}
