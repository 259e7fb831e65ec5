package main

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// serve serves HTTP until the process exits. It listens on a Unix socket, so that a test reaches a
// partitioned pod, as the kubelet on the pod's own machine would.
func serve(ctx context.Context, socket string, handler http.Handler) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", socket)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() {
		slog.ErrorContext(ctx, "the HTTP server has stopped", slog.Any("error", server.Serve(listener)))
	}()
	return nil
}
