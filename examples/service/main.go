// Service is an example of a web service that sends emails, reminders and daily digests. Any number
// of copies can share one Redis server or form a Raft cluster. See README.md for its routes.
//
//	BELFRY_BACKEND=redis://localhost:6379/0 go run ./examples/service
package main

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
	_ "time/tzdata" // for the users' time zones in a container image without a zone database

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
)

// drain is how long handlers and HTTP requests have to finish at shutdown. belfry needs at most ten
// seconds more, so the service exits within 25 seconds. Kubernetes allows 30 by default.
const drain = 15 * time.Second

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		slog.Error("stopped", "error", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	address := cmp.Or(os.Getenv("REDIS_URL"), os.Getenv("BELFRY_BACKEND"))
	if address == "" {
		return errors.New("BELFRY_BACKEND is not set; set BELFRY_BACKEND=redis://localhost:6379/0")
	}
	store, err := open(ctx, address)
	if err != nil {
		return err
	}
	defer store.Close()
	s, err := core.New(store, &core.Options{Version: os.Getenv("VERSION"), Drain: drain})
	if err != nil {
		return err
	}
	svc := &service{scheduler: s, mailer: logMailer{}, db: demoDatabase{}}
	if url := os.Getenv("MAIL_URL"); url != "" {
		svc.mailer = httpMailer(url)
	}
	if url := os.Getenv("DATABASE_URL"); url != "" {
		if svc.accounts, err = openAccounts(ctx, url); err != nil {
			return err
		}
		defer svc.accounts.Close()
	}
	if err := svc.register(ctx); err != nil {
		return err
	}
	return serve(ctx, s, &http.Server{
		Addr:              cmp.Or(os.Getenv("HTTP_ADDR"), "127.0.0.1:8000"),
		Handler:           svc.routes(),
		ReadHeaderTimeout: 10 * time.Second,
	})
}

// open connects to Redis, or starts a Raft member. Keep only the backend that you use.
func open(ctx context.Context, address string) (core.Store, error) {
	if strings.HasPrefix(address, "raft://") {
		return raft.Open(ctx, address)
	}
	return redis.Open(ctx, address)
}

// serve runs the scheduler and the HTTP server until ctx is done or either of them fails. It returns
// after both have drained, so the caller can close the store.
func serve(ctx context.Context, s *core.Scheduler, server *http.Server) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ran, served := make(chan error, 1), make(chan error, 1)
	go func() { ran <- s.Run(ctx); stop() }()
	go func() { served <- server.ListenAndServe(); stop() }()
	<-ctx.Done()

	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), drain)
	defer cancel()
	err := errors.Join(server.Shutdown(grace), <-ran)
	if failure := <-served; !errors.Is(failure, http.ErrServerClosed) {
		return errors.Join(failure, err)
	}
	return err
}
