package notify

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/httponce"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/textutil"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	sendTimeout = 20 * time.Second // time limit for one delivery, or for recording its result
	maxResponse = 4 << 10          // maximum number of response bytes to read
)

const (
	defaultRetryAfter = 30 * time.Second // after a 429 response without Retry-After
	maxRetryAfter     = 24 * time.Hour
)

const handlerTimeout = 10 * time.Minute // the default of [Receiver.Timeout]

// errRefused marks a failure that may be specific to one message. Other messages to the same
// receiver may still succeed.
var errRefused = errors.New("message refused")

// A rateLimitError is a response that asks the client to wait.
type rateLimitError struct {
	error

	wait time.Duration
}

// send delivers a message and returns the response. Neither result contains the receiver's secrets.
func (n *Notifier) send(ctx context.Context, r *Receiver, m *Message) (string, error) {
	answer, err := n.transmit(ctx, r, m)
	if err != nil {
		err = &redactedError{text: r.redact(err.Error()), cause: err}
	}
	return answer, err
}

func (n *Notifier) transmit(ctx context.Context, r *Receiver, m *Message) (string, error) {
	if r.Mail != nil {
		answer, err := r.Mail.send(ctx, m)
		return r.redact(answer), err
	}
	body, err := r.payload(m)
	if err != nil {
		return "", fmt.Errorf(`%w: cannot render the receiver's "body" template: %w`, errRefused, err)
	}
	if r.Handler != "" {
		return n.submitToHandler(ctx, r, m, body)
	}
	return n.post(ctx, r, m, body)
}

// post sends a request. A webhook's URL is a secret, so errors leave it out.
func (n *Notifier) post(ctx context.Context, r *Receiver, m *Message, body []byte) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL, bytes.NewReader(body))
	if err != nil {
		return "", errors.New("cannot create an HTTP request; check the receiver's URL")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "belfry")
	req.Header.Set("Idempotency-Key", m.ID)
	if prepare := r.format().prepare; prepare != nil {
		prepare(req, m)
	}
	httponce.SetHeaders(req, r.Headers)
	resp, err := n.client.Do(req)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err
		}
		return "", fmt.Errorf("request failed: %w", err)
	}
	defer resp.Body.Close()
	if target := httponce.RedirectTarget(resp); target != "" {
		return "", fmt.Errorf("the server responded with %s, a redirect to %s; correct the receiver's URL or credentials", resp.Status, target)
	}
	respBody, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	answer := strings.TrimSpace(r.redact(resp.Status) + " " + explain.Brief(r.redact(string(respBody))))
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return "", classify(resp, fmt.Errorf("the server responded with %s", answer))
	}
	return answer, nil
}

// classify marks the error of a response as a rate limit or a refusal, if it is one.
func classify(resp *http.Response, err error) error {
	if wait, ok := httponce.RetryAfter(resp.Header, time.Now(), maxRetryAfter); ok {
		return &rateLimitError{err, max(wait, time.Second)}
	}
	switch resp.StatusCode {
	case http.StatusTooManyRequests:
		return &rateLimitError{err, defaultRetryAfter}
	case http.StatusUnauthorized, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusProxyAuthRequired, http.StatusRequestTimeout, http.StatusGone:
		return err // not specific to this message
	}
	if resp.StatusCode/100 == 4 {
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	return err
}

// submitToHandler creates a one-off job that passes the message to a handler. The job's ID contains
// the message ID, so a retry does not create a duplicate.
func (n *Notifier) submitToHandler(ctx context.Context, r *Receiver, m *Message, body []byte) (string, error) {
	now, err := n.s.Now(ctx)
	if err != nil {
		return "", err
	}
	job := core.Job{
		ID: r.deliveryID(m), Handler: r.Handler, Payload: core.Bytes(body), Schedule: core.At(now.Add(time.Second)),
		Retry: core.Retry{Max: 20}, Recover: core.RecoverRerun, Timeout: cmp.Or(r.Timeout, handlerTimeout),
		Labels: map[string]string{LabelNotify: off, admintype.ReceiverLabel: textutil.Clip(r.Name, jobfield.MaxLabelBytes)},
	}
	err = n.s.Create(ctx, job)
	if errors.Is(err, core.ErrInvalid) {
		return "", fmt.Errorf("%w: %w", errRefused, err)
	}
	if err != nil && !errors.Is(err, core.ErrExists) {
		return "", err
	}
	return "job " + job.ID + " was created", nil
}
