package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/internal/localserver"
)

// startNATS starts nats-server with JetStream and one work queue.
func startNATS(ctx context.Context) (bench.PeerStore, error) {
	path, err := exec.LookPath("nats-server")
	if err != nil {
		return nil, fmt.Errorf(`%w; use "make bench-tasks", which installs the server`, err)
	}
	s := &silentServer{stop: syscall.SIGKILL}
	s.Temporary, err = localserver.StartTemporary(ctx, "nats", func(dir, addr string) (*exec.Cmd, error) {
		host, port, _ := strings.Cut(addr, ":")
		//nolint:noctx // the path comes from LookPath, and Close stops the process
		return exec.Command(path, "--jetstream", "--store_dir", dir, "--addr", host, "--port", port), nil
	})
	if err != nil {
		return nil, err
	}
	s.address = "nats://" + s.Addr
	if err := createNATSQueue(ctx, s); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func createNATSQueue(ctx context.Context, s *silentServer) error {
	conn, err := nats.Connect(s.Address())
	if err != nil {
		return fmt.Errorf("connect to NATS: %w", err)
	}
	defer conn.Close()
	s.facts = facts("NATS_version", conn.ConnectedServerVersion())
	js, err := jetstream.New(conn)
	if err != nil {
		return fmt.Errorf("open JetStream: %w", err)
	}
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: natsQueue, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage})
	if err != nil {
		return fmt.Errorf("create the stream: %w", err)
	}
	if _, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: natsQueue, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: -1}); err != nil {
		return fmt.Errorf("create the consumer: %w", err)
	}
	return nil
}
