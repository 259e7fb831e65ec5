package main

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"
)

// The test adds this file to its copy of the service. With FAULTS set, the handler of the reminder
// "stuck" ignores its context, and each event takes half a second to log.
func init() {
	if os.Getenv("FAULTS") != "" {
		http.DefaultTransport = stuckTransport{http.DefaultTransport}
		slog.SetDefault(slog.New(slowEvents{slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})}))
	}
}

type stuckTransport struct{ http.RoundTripper }

func (t stuckTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if strings.Contains(req.Header.Get("Idempotency-Key"), "stuck") {
		slog.Info("the handler is stuck")
		time.Sleep(time.Hour)
	}
	return t.RoundTripper.RoundTrip(req)
}

type slowEvents struct{ slog.Handler }

func (h slowEvents) Handle(ctx context.Context, record slog.Record) error {
	for attr := range record.Attrs {
		if attr.Key == "event" {
			time.Sleep(500 * time.Millisecond)
		}
	}
	return h.Handler.Handle(ctx, record)
}
