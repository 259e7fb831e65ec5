package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
)

// A Mailer is the client of a mail provider. The provider ignores a message whose key it has seen.
type Mailer interface {
	Send(ctx context.Context, key string, m Message) error
}

var (
	errBusy     = errors.New("the mail provider is busy")
	errRejected = errors.New("the mail provider rejected the message")
)

// httpMailer posts each message as JSON to a URL.
type httpMailer string

// Send implements Mailer.
func (url httpMailer) Send(ctx context.Context, key string, m Message) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, string(url), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", key)
	// A redirect would turn the POST into a GET, whose success would mean nothing.
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusTooManyRequests:
		return errBusy
	case resp.StatusCode >= http.StatusInternalServerError:
		return fmt.Errorf("the mail provider failed: %s", resp.Status)
	case resp.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%w: %s", errRejected, resp.Status)
	}
	return nil
}

// logMailer logs messages instead of sending them, so that you can try the service without a provider.
type logMailer struct{}

// Send implements Mailer.
func (logMailer) Send(ctx context.Context, key string, m Message) error {
	slog.InfoContext(ctx, "email", "key", key, "to", m.To, "text", m.Text)
	return nil
}
