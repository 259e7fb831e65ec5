package cmdutil

import (
	"cmp"
	"context"
	"os"
	"os/user"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/core"
)

const (
	flagAs = "as"
	envAs  = "BELFRY_AS"
)

// ActorFlag returns the --as flag, which names the author of a change in the audit log.
func ActorFlag() cli.Flag {
	return &cli.StringFlag{Name: flagAs, Usage: "`NAME` to record in the job's audit log as the author of this change; defaults to your user name and host name, as in \"alice@laptop\" [$" + envAs + "]"}
}

// WithActor returns a copy of ctx that carries the user's name for the audit log.
func (env *Env) WithActor(ctx context.Context, c *cli.Context) context.Context {
	named, _ := env.LookupEnv(envAs)
	return core.WithActor(ctx, cmp.Or(c.String(flagAs), named, env.login()))
}

// login returns "user@host". Under sudo it uses the name of the user who ran sudo.
func (env *Env) login() string {
	name, _ := env.LookupEnv("SUDO_USER")
	if name == "" {
		if u, err := user.Current(); err == nil {
			name = u.Username
		}
	}
	host, _ := os.Hostname()
	return cmp.Or(name, "somebody") + "@" + cmp.Or(host, "unknown")
}
