package cmdutil

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/urfave/cli/v2"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/tracing"
)

// BackendURL returns --backend or its environment variable.
func (env *Env) BackendURL(c *cli.Context) (string, error) {
	if wait := c.Duration(FlagWait); wait <= 0 {
		return "", Usagef("--%s: %v is not a positive duration; use a value such as 10s", FlagWait, wait)
	}
	if c.IsSet(FlagBackend) {
		return c.String(FlagBackend), nil
	}
	if url, ok := env.LookupEnv(EnvBackend); ok && url != "" {
		return url, nil
	}
	return "", Usagef("--backend is not set; add --backend redis://localhost:6379/0 or --backend raft, or set %s", EnvBackend)
}

// connect returns a client for the backend that the command line selects. The caller must call done
// to close the connection.
func (env *Env) connect(ctx context.Context, c *cli.Context) (s client.Client, done func(), err error) {
	if _, err := OutputFormat(c); err != nil {
		return nil, nil, err
	}
	url, err := env.BackendURL(c)
	if err != nil {
		return nil, nil, err
	}
	if IsMemory(url) {
		return nil, nil, Usagef("--backend: the memory backend is private to one process, so this command cannot access its jobs; use belfry demo, or belfry pod --jobs-file FILE")
	}
	return env.ConnectURL(ctx, url)
}

// ConnectURL returns a client for the backend at url. The caller must call done to close the connection.
func (env *Env) ConnectURL(ctx context.Context, url string) (s client.Client, done func(), err error) {
	if IsHTTP(url) {
		return env.connectHTTP(url)
	}
	store, err := env.OpenAsClient(ctx, url)
	if err != nil {
		return nil, nil, err
	}
	local, err := env.NewClient(store)
	if err != nil {
		return nil, nil, errors.Join(err, store.Close())
	}
	local.Archive = archive.NewFinder(local.Store(), env.ArchiveOptions())
	return local, func() { _ = store.Close() }, nil // every write has been acknowledged
}

// NewClient returns a client for a store that is already open.
func (env *Env) NewClient(store core.Store) (*rpc.Local, error) {
	s, err := env.NewScheduler(store)
	if err != nil {
		return nil, err
	}
	return &rpc.Local{Client: admin.New(s), Backend: store}, nil
}

// NewScheduler returns a Scheduler that manages the jobs in store and does not run them.
func (env *Env) NewScheduler(store core.Store) (*core.Scheduler, error) {
	return core.New(watchedStore{store}, &core.Options{
		Name: "cli", Version: env.Version, Logger: slog.New(slog.DiscardHandler),
		OnEnqueue: tracing.OnEnqueue(noop.NewTracerProvider()), // a command exports no spans, but passes on TRACEPARENT
	})
}

// WithClient connects to the backend and calls act. --wait bounds the connection and then each call
// to the store, so act may take any length of time.
func (env *Env) WithClient(c *cli.Context, act func(ctx context.Context, s client.Client) error) error {
	connecting, cancel := WaitContext(c)
	defer cancel()
	s, done, err := env.connect(connecting, c)
	if err != nil {
		return err
	}
	defer done()
	ctx, stop := newWaitContext(c.Context, c.Duration(FlagWait))
	defer stop()
	if err := act(env.withTraceContext(env.WithActor(ctx, c)), s); err != nil {
		return ctx.explain(err)
	}
	env.warnOfMigration(ctx, s)
	return nil
}

// ClientAction returns an action that runs entirely within [Env.WithClient].
func (env *Env) ClientAction(act func(ctx context.Context, c *cli.Context, s client.Client) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		return env.WithClient(c, func(ctx context.Context, s client.Client) error { return act(ctx, c, s) })
	}
}

// OpenStore opens the store at url. It wraps every error in an [UnreachableError], except for an
// invalid URL and a rejection by the backend.
func (env *Env) OpenStore(ctx context.Context, url string) (core.Store, error) {
	if IsHTTP(url) {
		return nil, Usagef("this command needs the store itself and cannot work through the HTTP API; use a redis://, etcd:// or raft:// URL")
	}
	store, err := env.Backends.Open(ctx, url)
	switch {
	case err == nil:
		return store, nil
	case errors.Is(err, core.ErrInvalid), errors.Is(err, core.ErrRefused):
		return nil, err
	}
	return nil, NewUnreachableError(url, err)
}

// OpenAsClient opens the store for a management command and discards the store's log. It never
// joins a Raft cluster as a member, so url may be a pod's own URL.
func (env *Env) OpenAsClient(ctx context.Context, url string) (core.Store, error) {
	return env.OpenStore(backend.WithLogger(ctx, slog.New(slog.DiscardHandler)), ClientURL(url))
}

// OpenWithRetry calls open once a second while the backend is unreachable, until wait elapses or
// ctx ends.
func OpenWithRetry(
	ctx context.Context, url string, wait time.Duration, log *slog.Logger, open func(context.Context, string) (core.Store, error),
) (core.Store, error) {
	ctx, cancel := context.WithTimeout(backend.WithLogger(ctx, log), wait)
	defer cancel()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var last error // the most informative error so far; a timeout does not replace it
	for attempt := 1; ; attempt++ {
		store, err := open(ctx, url)
		if !IsType[*UnreachableError](err) {
			return store, err
		}
		if last == nil || !errors.Is(err, context.DeadlineExceeded) {
			last = err
		}
		if attempt == 1 && ctx.Err() == nil {
			log.Warn("cannot reach the backend; retrying", slog.String("backend", backend.Redact(url)), slog.Duration("wait", wait), slog.Any("error", err))
		}
		select {
		case <-ctx.Done():
			return nil, last
		case <-tick.C:
		}
	}
}
