package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
)

const (
	natsQueue    = "tasks" // name of the stream, its subject and its consumer
	natsPrefetch = 1000    // messages that each pod buffers
)

// natsPeer returns a NATS JetStream work queue, the upper reference for task throughput.
func natsPeer() peer {
	settings := func(w *bench.Workload) []figure.Fact {
		return facts("retention", "work queue", "storage", "file", "PullMaxMessages", strconv.Itoa(natsPrefetch), "workers", strconv.Itoa(w.Concurrency))
	}
	return peer{
		name: "nats", about: "NATS JetStream work queue; only for -task-workload", module: "github.com/nats-io/nats.go", store: jetStream,
		settings: settings, open: startNATS,
		check: func(*bench.Workload) error {
			return errors.New("the benchmark has no setup for recurring jobs on NATS")
		},
		runTasks: runNATSTasks, taskSettings: settings, taskLoads: []string{"submit", "drain", "enqueue"},
	}
}

// runNATSTasks runs one pod with a publisher and a pull consumer.
func runNATSTasks(ctx context.Context, p *bench.PeerPod, ready func()) error {
	conn, err := nats.Connect(p.Address)
	if err != nil {
		return fmt.Errorf("connect to NATS: %w", err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return fmt.Errorf("open JetStream: %w", err)
	}
	p.SubmitWith(func(ctx context.Context, args bench.TaskArgs, _ time.Time) error {
		payload, err := json.Marshal(args)
		if err != nil {
			return err
		}
		_, err = js.Publish(ctx, natsQueue, payload)
		return err
	})
	consumer, err := js.Consumer(ctx, natsQueue, natsQueue)
	if err != nil {
		return fmt.Errorf("open the consumer: %w", err)
	}
	ready()
	if !p.AwaitStart(ctx) {
		return nil
	}
	return consumeNATS(ctx, p, consumer)
}

// consumeNATS passes messages to the pod's workers until ctx is cancelled.
func consumeNATS(ctx context.Context, p *bench.PeerPod, consumer jetstream.Consumer) error {
	messages := make(chan jetstream.Msg, p.Workload.Concurrency)
	consuming, err := consumer.Consume(func(m jetstream.Msg) {
		select {
		case messages <- m:
		case <-ctx.Done():
		}
	}, jetstream.PullMaxMessages(natsPrefetch))
	if err != nil {
		return fmt.Errorf("start the consumer: %w", err)
	}
	defer consuming.Stop()
	var wg sync.WaitGroup
	errs := make([]error, p.Workload.Concurrency)
	for i := range errs {
		wg.Go(func() {
			for errs[i] == nil {
				select {
				case m := <-messages:
					errs[i] = handleNATS(p, m)
				case <-ctx.Done():
					return
				}
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func handleNATS(p *bench.PeerPod, m jetstream.Msg) error {
	var args bench.TaskArgs
	if err := json.Unmarshal(m.Data(), &args); err != nil {
		return fmt.Errorf("decode the payload: %w", err)
	}
	p.HandleTask(args)
	if err := m.Ack(); err != nil {
		return fmt.Errorf("acknowledge a message: %w", err)
	}
	return nil
}
