package main

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestPodPutsItsJobAndStops(t *testing.T) {
	server := proctest.StartRedis(t, "--maxmemory-policy", "noeviction")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, server.URL("timeout=1m")) }()

	store, err := redis.Open(t.Context(), server.URL("timeout=1m"))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	client, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "the pod is running", func() bool {
		pods, err := client.Pods(t.Context())
		return err == nil && len(pods) > 0 || len(ended) > 0
	})
	stop()
	if err := waitfor.Value(t, "the pod stops", ended); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Job(t.Context(), "invoice-acme"); err != nil {
		t.Error(err)
	}
}

func TestAddressIsNeeded(t *testing.T) {
	if err := run(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "set REDIS_URL=redis://") {
		t.Errorf("got %v", err)
	}
}

func TestSendInvoice(t *testing.T) {
	status := http.StatusOK
	var key string
	billing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key = r.Header.Get("Idempotency-Key")
		w.WriteHeader(status)
	}))
	defer billing.Close()
	r := core.Run{Job: "invoice-acme", Fire: time.Unix(0, 0)}
	args := InvoiceArgs{Customer: "acme", Endpoint: billing.URL}
	if err := sendInvoice(t.Context(), r, args); err != nil || key != "invoice-acme@1970-01-01T00:00:00Z" {
		t.Errorf("got %v, key %q", err, key)
	}
	status = http.StatusBadGateway
	if err := sendInvoice(t.Context(), r, args); err == nil || errors.Is(err, core.ErrInvalid) {
		t.Errorf("a bad gateway gave %v", err)
	}
}
