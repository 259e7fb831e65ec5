// Pods shows a program that can run on any number of machines. Exactly one of the machines claims
// each trigger.
//
//	REDIS_URL=redis://localhost:6379/0 go run ./examples/pods
package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
)

// Invoice binds the handler name to its payload type. Both the code that creates jobs and the
// handler use it.
const Invoice core.Kind[InvoiceArgs] = "invoice"

// InvoiceArgs specifies the customer to bill and the billing endpoint.
type InvoiceArgs struct {
	Customer string `json:"customer"`
	Endpoint string `json:"endpoint"`
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Getenv("REDIS_URL"))
	stop()
	if err != nil {
		slog.Error("stopped", "error", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, address string) error {
	if address == "" {
		return errors.New("REDIS_URL is not set; set REDIS_URL=redis://localhost:6379/0")
	}
	store, err := redis.Open(ctx, address)
	if err != nil {
		return err
	}
	defer store.Close()
	s, err := core.New(store, &core.Options{Concurrency: 32, Drain: 15 * time.Second})
	if err != nil {
		return err
	}
	Invoice.Handle(s, sendInvoice)

	job := Invoice.Job("invoice-acme", InvoiceArgs{Customer: "acme", Endpoint: "https://billing.example/invoices"})
	job.Schedule = core.Cron("0 9 1 * *", "Asia/Seoul")
	job.Retry = core.Retry{Max: 5, Delay: time.Minute}
	job.Timeout = 2 * time.Minute
	if err := s.Put(ctx, job); err != nil { // Put is idempotent, so every pod can call it at startup
		return err
	}
	return s.Run(ctx)
}

// sendInvoice calls the billing endpoint. It sends the run's idempotency key, along with
// the run's fencing token.
func sendInvoice(ctx context.Context, run core.Run, args InvoiceArgs) error {
	target := args.Endpoint + "?customer=" + url.QueryEscape(args.Customer)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, nil)
	if err != nil {
		return core.Permanent(err)
	}
	req.Header.Set("Idempotency-Key", run.IdempotencyKey())
	req.Header.Set("Fencing-Token", strconv.FormatUint(run.Token, 10))
	// A redirect would turn the POST into a GET, whose success would mean nothing.
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusTooManyRequests:
		return core.RetryAfter(errors.New(resp.Status), time.Minute)
	case resp.StatusCode >= http.StatusInternalServerError:
		return errors.New(resp.Status)
	case resp.StatusCode >= http.StatusMultipleChoices:
		return core.Permanent(errors.New(resp.Status))
	}
	return nil
}
