package servecmd

import (
	"errors"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/httpserver"
	"github.com/belfry-io/belfry/cli/internal/traceexport"
	"github.com/belfry-io/belfry/core"
)

// New returns the "serve" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "serve",
		Usage: "serve the dashboard, HTTP API and metrics without running jobs",
		Description: `Serves the dashboard, the HTTP API and Prometheus metrics. To serve them from a process that also
runs jobs, use belfry pod --http.

By default the server listens only on loopback, and its own account can open the URL that it logs.
Other accounts need a token from belfry token create. Any other --http address requires either a token
(--http-token-file, BELFRY_HTTP_TOKEN, or --http-require-token for the tokens of belfry token), or
--http-guarded if a reverse proxy or firewall controls access. --http-cert-file turns on HTTPS.

  belfry serve --backend redis
  belfry serve --backend redis --http 0.0.0.0:8080 --http-token-file /etc/belfry/token
  belfry serve --backend redis --http :9000 --http-read-only`,
		Flags: slices.Concat(httpserver.Flags(":8080"), []cli.Flag{
			cmdutil.ArchiveFlag(),
			&cli.StringFlag{Name: "log-level", Value: "info", Usage: "minimum `LEVEL` to log: debug, info, warn or error"},
			&cli.StringFlag{Name: "log-format", Value: "text", Usage: "`FORMAT` of the log on standard error: text or json"},
			&cli.StringFlag{Name: cmdutil.FlagBackend, Usage: "`URL` of the backend, such as redis://host:6379/0, etcd://host:2379 or raft://a:7000,b:7000 [$" + cmdutil.EnvBackend + "]"},
			&cli.DurationFlag{Name: cmdutil.FlagWait, Value: 30 * time.Second, Usage: "maximum `DURATION` to wait for the backend at startup"},
		}),
		Action: env.Action(runServe),
	}
}

func runServe(env *cmdutil.Env, c *cli.Context) error {
	env.UseNonBlockingLog()
	log, err := env.NewLogger(c.String("log-level"), c.String("log-format"))
	if err != nil {
		return err
	}
	url, err := env.BackendURL(c)
	if err != nil {
		return err
	}
	if cmdutil.IsMemory(url) {
		return cmdutil.Usagef("--backend: the memory backend is private to one process, so a separate server cannot read the stored jobs; run \"belfry pod --backend memory --http :8080\" instead")
	}
	chosen, err := env.OpenArchive(c)
	if err != nil {
		return err
	}
	server, err := httpserver.Listen(env, c)
	if err != nil {
		return err
	}
	if server == nil {
		return cmdutil.Usagef("--http is empty; use an address such as :8080")
	}
	defer server.Close()
	store, err := cmdutil.OpenWithRetry(c.Context, cmdutil.ClientURL(url), c.Duration(cmdutil.FlagWait), log, env.OpenStore) // connect as a client, never as a Raft member
	if err != nil {
		return err
	}
	options := &core.Options{Name: "web", Version: env.Version, Logger: log}
	flushTraces := traceexport.Start(c.Context, env, options)
	defer flushTraces()
	s, err := core.New(store, options)
	if err != nil {
		return errors.Join(err, store.Close())
	}
	server.SetArchive(env.ArchiveReader(c, chosen, store))
	server.Start(s, store, log)
	return errors.Join(server.ServeUntil(c.Context), store.Close())
}
