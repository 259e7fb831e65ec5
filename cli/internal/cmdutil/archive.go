package cmdutil

import (
	"context"
	"errors"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/rpc"
)

// FlagArchive is the name of the --archive flag, and EnvArchive provides its default.
const (
	FlagArchive = "archive"
	EnvArchive  = "BELFRY_ARCHIVE"
)

// ArchiveFlag returns the --archive flag of the commands that read an archive.
func ArchiveFlag() cli.Flag {
	return &cli.StringFlag{Name: FlagArchive, Usage: "read the archive at `LOCATION`, a directory or s3://bucket/prefix; by default, the pods' archives are found in the store [$" + EnvArchive + "]"}
}

// Setting returns the value of a flag if it is set, and otherwise that of an environment variable.
func (env *Env) Setting(c *cli.Context, flag, variable string) string {
	if value, ok := env.LookupEnv(variable); ok && value != "" && !c.IsSet(flag) {
		return value
	}
	return c.String(flag)
}

// ArchiveOptions reads the S3 credentials from the environment. The variables start with BELFRY_,
// so the programs of exec jobs do not inherit them.
func (env *Env) ArchiveOptions() *archive.Options {
	get := func(name string) string {
		value, _ := env.LookupEnv(EnvArchive + "_" + name)
		return value
	}
	return &archive.Options{
		AccessKey: get("ACCESS_KEY"), SecretKey: get("SECRET_KEY"), SessionToken: get("SESSION_TOKEN"),
		MetadataCredentials: get("CREDENTIALS") == "metadata",
	}
}

func (env *Env) archiveOptions(c *cli.Context) *archive.Options {
	o := env.ArchiveOptions()
	o.Timeout = c.Duration(FlagWait)
	return o
}

// OpenArchive opens the archive that --archive names. It returns nil if the flag is empty.
func (env *Env) OpenArchive(c *cli.Context) (*archive.Archive, error) {
	location := env.Setting(c, FlagArchive, EnvArchive)
	if location == "" {
		return nil, nil //nolint:nilnil // the flag is optional
	}
	a, err := archive.Open(location, env.archiveOptions(c))
	if wrong, ok := errors.AsType[*core.FieldError](err); ok {
		return nil, Usagef("--%s: %s; %s", FlagArchive, wrong.Problem, wrong.Remedy)
	}
	return a, err
}

// ArchiveReader returns chosen or, if that is nil, a reader for the archives published in store.
func (env *Env) ArchiveReader(c *cli.Context, chosen *archive.Archive, store core.Store) archive.Reader {
	if chosen != nil {
		return chosen
	}
	return archive.NewFinder(store, env.archiveOptions(c))
}

// WithArchive is like [Env.WithClient], but also passes a reader for the archive. If there is no
// archive, the reader's methods return [archive.ErrNoArchive].
func (env *Env) WithArchive(c *cli.Context, act func(context.Context, client.Client, archive.Reader) error) error {
	chosen, err := env.OpenArchive(c)
	if err != nil {
		return err
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		if local, ok := s.(*rpc.Local); ok {
			return act(ctx, s, env.ArchiveReader(c, chosen, local.Store()))
		}
		if chosen != nil {
			return act(ctx, s, chosen)
		}
		return act(ctx, s, rpc.Reader(s))
	})
}
