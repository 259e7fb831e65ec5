package handlers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/propagation"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/httponce"
)

// HTTPPayload is the payload of the http handler. It specifies the request to send.
//
// A query value or a string inside a JSON body that is exactly ${params.NAME} becomes the value of one
// of the job's parameters (see [jobtype.Job.Params]).
type HTTPPayload struct {
	URL     string            `json:"url"`
	Method  string            `json:"method,omitempty"` // defaults to GET, or to POST if there is a body
	Headers map[string]string `json:"headers,omitempty"`

	// Body is the request body. A string is sent as text. Any other value is sent as JSON with the
	// content type application/json.
	Body json.RawMessage `json:"body,omitempty"`

	// Timeout is the time limit for sending the request and reading the response. The value is a
	// duration such as "30s". If this field is empty, the job's timeout applies. If the job has no
	// timeout either, the handler's default timeout ([HTTP.Timeout]) applies.
	Timeout string `json:"timeout,omitempty"`

	// Secrets maps each secret's name to the environment variable or file from which the pod reads
	// the secret. Examples are {"token": "env:API_TOKEN"} and {"token": "file:/run/secrets/api"}.
	// To use the secret named "token", write "${token}" in the URL or in a header.
	// A secret in the URL is not escaped, and the run fails if it would change the URL's structure.
	Secrets map[string]string `json:"secrets,omitempty"`

	// FollowRedirects controls whether a GET or HEAD without a body follows redirects. If it is
	// false, a redirect is the final response. The default is true. No other request follows them.
	FollowRedirects *bool `json:"follow_redirects,omitempty"`

	// ExpectStatus lists the status codes that mean success. The default is 200 to 299. If the list
	// includes a redirect status such as 302, the handler treats that response as a success and
	// does not follow the redirect.
	ExpectStatus []int `json:"expect_status,omitempty"`

	// SecretsIn lists the fields in which references to secrets are replaced, such as "url",
	// "headers.Authorization", "body" or "body.auth.key". All other fields are literal. It is required
	// if a reference appears more than once or in the body, so set it if the payload has text from users.
	SecretsIn []string `json:"secrets_in,omitzero"`
}

// HTTP is the handler that sends HTTP requests.
type HTTP struct {
	// Client sends the requests, and may be nil. Each request gets a new connection, because net/http
	// repeats a request if a reused connection breaks. If you set the client's Transport, do not share
	// it with other code, whose idle connections the handler would reuse.
	Client *http.Client

	// Timeout is the time limit for a request if neither the job nor the payload sets a timeout.
	// The limit prevents an unresponsive server from blocking the job forever. The default is 12
	// hours, which is short enough to end a stuck request before a daily job's next run.
	Timeout time.Duration

	// Secrets controls which secrets jobs may use. If it is nil, jobs cannot use secrets.
	Secrets *Secrets

	// Version is the version sent in the User-Agent header.
	Version string
}

const (
	// maxBody is the number of response bytes copied to the run's output. The rest is read and
	// discarded.
	maxBody = 64 << 10

	defaultTimeout = 12 * time.Hour

	// maxRetryAfter caps the delay that a server can request with Retry-After.
	maxRetryAfter = 24 * time.Hour
)

// Run sends the payload's request and copies the response body to the run's output.
//
// By default, the response status determines the result as follows:
//
//   - A 2xx status is a success.
//   - A 429 or 5xx status is a retryable failure. The retry delay respects the Retry-After header.
//   - Any other status is a permanent failure.
//
// Each request has these headers, unless the payload sets them:
//
//   - Idempotency-Key is [core.Run.IdempotencyKey], which does not change between retries.
//   - Fencing-Token is the run's fencing token.
//   - Nominal-Time is the time for which the run was scheduled.
//   - Last-Success-Time is the fire time of the last successful run. It is omitted if there is none.
func (h *HTTP) Run(ctx context.Context, run core.Run) error {
	if err := checkSecretFields(NameHTTP, &run); err != nil {
		return err
	}
	var p HTTPPayload
	if err := decode(run, &p); err != nil {
		return err
	}
	if err := p.bind(&run); err != nil {
		return err
	}
	secrets, err := h.Secrets.read(p.Secrets)
	if err != nil {
		return err
	}
	if err := p.fill(secrets); err != nil {
		return err
	}
	forms := secrets.forms()
	if err := h.send(ctx, run, &p, secrets, newRedactor(run.Output(), forms)); err != nil {
		return redactError(err, slices.Concat(forms, secrets.urlForms(p.URL)))
	}
	return nil
}

// fill substitutes secrets into the URL, the headers and the body.
func (p *HTTPPayload) fill(secrets *runSecrets) error {
	secrets.fields = p.SecretsIn
	address, err := secrets.fillURL(p.URL)
	if err != nil {
		return err
	}
	p.URL = address
	p.Headers = secrets.fillAll("headers", p.Headers)
	p.Body = secrets.fillBody(p.Body)
	return secrets.unused("in the url or a header", "url, headers.NAME, body or body.KEY")
}

// send sends the request and writes the response body to out, which masks secrets.
func (h *HTTP) send(ctx context.Context, run core.Run, p *HTTPPayload, secrets *runSecrets, out *redactor) error {
	limit, err := h.limit(run, p)
	if err != nil {
		return err
	}
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("no complete response within %v", limit))
		defer cancel()
	}
	req, err := h.request(ctx, run, p)
	if err != nil {
		return err
	}
	client := *cmp.Or(h.Client, &http.Client{})
	if client.Transport == nil {
		client.Transport = httponce.Transport()
	}
	client.CheckRedirect = (&redirectPolicy{payload: p, secrets: secrets, out: out, next: client.CheckRedirect}).check
	resp, err := client.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("the HTTP %s request to %s was stopped: %w", req.Method, httponce.Display(req.URL), context.Cause(ctx))
		}
		return fmt.Errorf("the HTTP %s request to %s failed: %w", req.Method, httponce.Display(req.URL), unwrapURLError(err))
	}
	defer resp.Body.Close()
	if err := readBody(out, resp.Body); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fmt.Errorf("cannot read the response to the HTTP %s request to %s: %w", req.Method, httponce.Display(req.URL), err)
	}
	return responseError(resp, p.ExpectStatus, time.Now())
}

// readBody copies the start of a response to out. It reads the rest too, because many servers abort
// their work when the client disconnects. A truncated body can end in the middle of a secret, so
// out is flushed only after a complete body.
func readBody(out *redactor, body io.Reader) error {
	if _, err := io.Copy(out, io.LimitReader(body, maxBody)); err != nil {
		return err
	}
	rest, err := io.Copy(io.Discard, body)
	if rest > 0 {
		fmt.Fprintf(out.to, "\n[belfry: first %d KiB of a response body of %d bytes]\n", maxBody>>10, maxBody+rest)
	}
	if err != nil || rest > 0 {
		return err
	}
	return out.Close()
}

// limit returns the timeout for the request. It returns 0 if only the run's own timeout applies.
func (h *HTTP) limit(run core.Run, p *HTTPPayload) (time.Duration, error) {
	if p.Timeout != "" {
		limit, err := time.ParseDuration(p.Timeout)
		if err != nil || limit <= 0 {
			return 0, payloadError("timeout", fmt.Sprintf("%q is not a positive duration", p.Timeout), "use a duration such as 30s or 5m")
		}
		return limit, nil
	}
	if run.Timeout > 0 {
		return 0, nil
	}
	return cmp.Or(max(h.Timeout, 0), defaultTimeout), nil
}

// request builds the HTTP request. It returns a permanent error if the payload is invalid.
func (h *HTTP) request(ctx context.Context, run core.Run, p *HTTPPayload) (*http.Request, error) {
	target, err := url.Parse(p.URL)
	if err != nil || target.Host == "" || target.Scheme != "http" && target.Scheme != "https" {
		remedy := "use a URL such as https://example.com/path"
		if err != nil && len(p.Secrets) > 0 {
			remedy += ", and percent-encode the special characters of any secret that is a part of it"
		}
		return nil, payloadError("url", "the value is not an absolute http or https URL", remedy)
	}
	if slices.ContainsFunc(p.ExpectStatus, func(code int) bool { return code < 200 || code > 599 }) {
		return nil, payloadError("expect_status", "the list has an invalid status code", "use codes from 200 to 599")
	}
	body, contentType, err := p.body()
	if err != nil {
		return nil, err
	}
	method := p.Method
	if method == "" {
		method = http.MethodGet
		if len(body) > 0 {
			method = http.MethodPost
		}
	}
	req, err := http.NewRequestWithContext(ctx, strings.ToUpper(method), p.URL, bytes.NewReader(body))
	if err != nil {
		return nil, payloadError("method", err.Error(), "use a method such as GET or POST")
	}
	req.Close = true // leaves no idle connection in a custom transport
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	req.Header.Set("User-Agent", strings.TrimSuffix("belfry/"+h.Version, "/"))
	propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(req.Header))
	req.Header.Set("Idempotency-Key", run.IdempotencyKey())
	req.Header.Set("Fencing-Token", strconv.FormatUint(run.Token, 10))
	req.Header.Set("Nominal-Time", nominal(&run))
	if !run.LastSuccess.IsZero() {
		req.Header.Set("Last-Success-Time", run.LastSuccess.UTC().Format(time.RFC3339Nano))
	}
	httponce.SetHeaders(req, p.Headers)
	return req, checkHeader(req.Header)
}

func (p *HTTPPayload) body() (body []byte, contentType string, err error) {
	if len(p.Body) == 0 || string(p.Body) == "null" {
		return nil, "", nil
	}
	if p.Body[0] != '"' {
		return p.Body, "application/json", nil
	}
	var text string
	if err := json.Unmarshal(p.Body, &text); err != nil {
		return nil, "", payloadError("body", err.Error(), "write JSON")
	}
	return []byte(text), "", nil
}

// checkHeader rejects invalid header names and values. net/http would also reject them, but its
// error would look like a server failure.
func checkHeader(header http.Header) error {
	for k, values := range header {
		if k == "" || strings.ContainsFunc(k, func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`()<>@,;:\"/[]?={}`, r) }) {
			return payloadError("headers", fmt.Sprintf("%q is not a valid header name", k), "use letters, digits and hyphens")
		}
		if strings.ContainsFunc(strings.Join(values, ""), func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
			return payloadError("headers."+k, "the value has a control character", "remove that character")
		}
	}
	return nil
}

// responseError converts a response's status to the run's error. It returns nil for a successful
// status.
func responseError(resp *http.Response, expected []int, now time.Time) error {
	code := resp.StatusCode
	if slices.Contains(expected, code) || len(expected) == 0 && code >= 200 && code <= 299 {
		return nil
	}
	err := fmt.Errorf("the HTTP %s request to %s failed: the server responded with %s", resp.Request.Method, httponce.Display(resp.Request.URL), resp.Status)
	if len(expected) > 0 {
		err = fmt.Errorf("%w, expected %v", err, expected)
	}
	if target := httponce.RedirectTarget(resp); target != "" {
		err = fmt.Errorf("%w; the redirect to %s was not followed, so correct payload.url or the credentials, "+
			"or add %d to expect_status if it means success", err, target, code)
	}
	if code != http.StatusTooManyRequests && code < 500 {
		return core.Permanent(err)
	}
	if after, _ := httponce.RetryAfter(resp.Header, now, maxRetryAfter); after > 0 {
		return core.RetryAfter(err, after)
	}
	return err
}

// unwrapURLError removes the *url.Error wrapper, whose message would repeat the full URL.
func unwrapURLError(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}
