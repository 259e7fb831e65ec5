package transport

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

// maxResponseBytes limits responses that are not streamed. The largest valid response is a batch in
// which every operation conflicts with a record of the maximum size. Each record gets 4 KiB for its
// key and its other fields.
const maxResponseBytes = core.MaxBatch * (core.MaxSpec + core.MaxState + 4<<10)

const (
	maxDiscardBytes   = 64 << 20 // read from a refused connection before it is closed
	maxErrorBytes     = 64 << 10
	dialTimeout       = 5 * time.Second
	idleTimeout       = 30 * time.Second // for idle client connections; shorter than the server's firstByteTimeout
	contentTypeBinary = "application/octet-stream"
	contentTypeJSON   = "application/json"
)

// IndexHeader is the name of the HTTP header that carries a Raft log index. In a request, the value
// is the minimum index that the member must have applied before it reads. In a response, the value
// is an upper bound on the index at which the member read.
const IndexHeader = "Belfry-Index"

// ErrNotSent means that the server has not received the request and never will. After any other
// error except a [ResponseError], the server may have received it.
var ErrNotSent = errors.New("the request was not sent")

// A ResponseError is an error response from a member. Callers recognize it by Code. Message is for
// people and may differ between versions.
type ResponseError struct {
	Status  int    `json:"-"`                // HTTP status code
	Code    string `json:"code"`             // "not-leader", "no-cluster", "invalid", "refused", "closed", "uncertain" or "unavailable"
	Leader  string `json:"leader,omitempty"` // host:port of the leader, with "not-leader"; empty if unknown
	Message string `json:"message"`
}

func (e *ResponseError) Error() string {
	if e.Message == "" {
		return e.Code
	}
	return e.Message
}

// Unwrap returns [core.ErrRefused] if the code is "refused", and nil otherwise.
func (e *ResponseError) Unwrap() error {
	if e.Code == "refused" {
		return core.ErrRefused
	}
	return nil
}

// tlsRequiredError returns the response that a member with TLS sends to a plaintext HTTP request.
func tlsRequiredError() *ResponseError {
	return &ResponseError{
		Status: http.StatusForbidden, Code: "refused",
		Message: "the cluster requires a secret or certificates, but this side has neither; set secret_file=, or tls_ca=, tls_cert= and tls_key=",
	}
}

// A Client sends HTTP requests to members over persistent connections. It is safe for concurrent
// use.
//
// Each request is sent at most once. The Client retries only if an idle connection turns out to be
// closed before any byte of the request was written.
type Client struct {
	client      *http.Client
	transport   *http.Transport
	network     Network
	security    Security
	stop        context.CancelFunc
	maxResponse int64 // maximum size of a response that is not streamed
}

// NewClient returns a client that dials on n and secures its connections with s.
func NewClient(n Network, s Security) *Client {
	lifetime, stop := context.WithCancel(context.Background()) //nolint:forbidigo // canceled by Close
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			defer context.AfterFunc(lifetime, cancel)()
			c, err := s.dial(ctx, n, addr)
			if err != nil {
				return nil, err
			}
			return &trackedConn{Conn: c}, nil
		},
		DisableCompression: true, MaxIdleConnsPerHost: 16, IdleConnTimeout: idleTimeout,
		MaxResponseHeaderBytes: 64 << 10, WriteBufferSize: 32 << 10, ReadBufferSize: 32 << 10,
	}
	c := &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return &Client{client: c, transport: t, network: n, security: s, stop: stop, maxResponse: maxResponseBytes}
}

// Close cancels pending dials and closes idle connections. Requests in progress end with their
// contexts.
func (c *Client) Close() {
	c.stop()
	c.transport.CloseIdleConnections()
}

// Post sends a binary request and returns the response body.
func (c *Client) Post(ctx context.Context, addr, path string, body []byte) ([]byte, error) {
	return c.call(ctx, request{http.MethodPost, addr, path, contentTypeBinary, 0, body})
}

// Read is like Post, for a read that must reflect the log entry at index. It also returns the index
// that the server had applied, or 0 if the server did not report it.
func (c *Client) Read(ctx context.Context, addr, path string, index uint64, body []byte) (data []byte, observed uint64, err error) {
	res, err := c.send(ctx, request{http.MethodPost, addr, path, contentTypeBinary, index, body})
	if err != nil {
		return nil, 0, err
	}
	observed, _ = strconv.ParseUint(res.Header.Get(IndexHeader), 10, 64) // a missing header yields 0
	data, err = c.readResponse(addr, res)
	return data, observed, err
}

// GetJSON sends a GET request and decodes the JSON response into out.
func (c *Client) GetJSON(ctx context.Context, addr, path string, out any) error {
	return c.callJSON(ctx, request{http.MethodGet, addr, path, "", 0, nil}, out)
}

// PostJSON sends in as JSON and decodes the response into out. It ignores the response body if out
// is nil.
func (c *Client) PostJSON(ctx context.Context, addr, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("%w: encode request: %w", ErrNotSent, err)
	}
	return c.callJSON(ctx, request{http.MethodPost, addr, path, contentTypeJSON, 0, body}, out)
}

func (c *Client) callJSON(ctx context.Context, r request, out any) error {
	b, err := c.call(ctx, r)
	if err != nil || out == nil {
		return err
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("cannot decode the response from %s: %w", r.addr, err)
	}
	return nil
}

// Stream sends a GET request and returns the response body. The stream ends when ctx ends or the
// body is closed.
func (c *Client) Stream(ctx context.Context, addr, path string) (io.ReadCloser, error) {
	res, err := c.send(ctx, request{http.MethodGet, addr, path, "", 0, nil})
	if err != nil {
		return nil, err
	}
	return res.Body, nil
}

// A request describes one HTTP request to a member.
type request struct {
	method, addr, path, contentType string
	index                           uint64 // value of IndexHeader; 0 omits the header
	body                            []byte
}

// call sends a request and returns the whole response body.
func (c *Client) call(ctx context.Context, r request) ([]byte, error) {
	res, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.readResponse(r.addr, res)
}

// readResponse reads and closes a response body.
func (c *Client) readResponse(addr string, res *http.Response) ([]byte, error) {
	defer res.Body.Close()
	b, err := readLimited(res.Body, res.ContentLength, c.maxResponse)
	if err != nil {
		return nil, fmt.Errorf("cannot read the response from %s: %w", addr, err)
	}
	return b, nil
}

// send sends a request and returns the response if its status is 200. It converts other responses
// to errors.
func (c *Client) send(ctx context.Context, r request) (*http.Response, error) {
	res, retry, err := c.sendOnce(ctx, r)
	if retry {
		res, _, err = c.sendOnce(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	if res.StatusCode == http.StatusOK {
		return res, nil
	}
	defer res.Body.Close()
	return nil, readResponseError(r.addr, res)
}

// sendOnce makes one attempt to send a request. It reports whether a retry is safe and may succeed.
func (c *Client) sendOnce(ctx context.Context, r request) (res *http.Response, retry bool, err error) {
	var sent sendTracker
	// Hide the reader's type, so that net/http cannot rewind the body and resend the request.
	body := struct{ io.Reader }{bytes.NewReader(r.body)}
	req, err := http.NewRequestWithContext(sent.trace(ctx), r.method, "http://"+r.addr+r.path, body)
	if err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	req.ContentLength = int64(len(r.body))
	if len(r.body) == 0 {
		req.Body = http.NoBody
	}
	if r.contentType != "" {
		req.Header.Set("Content-Type", r.contentType)
	}
	if r.index > 0 {
		req.Header.Set(IndexHeader, strconv.FormatUint(r.index, 10))
	}
	res, err = c.client.Do(req)
	if err == nil {
		return res, false, nil
	}
	if cause := ctx.Err(); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	notSent, idle := sent.abort()
	if refusedByAlert(err) && !errors.Is(err, core.ErrRefused) {
		err, notSent, idle = alertError(r.addr, err), true, false // the server rejected the handshake, so it read no request
	}
	if notSent {
		return nil, idle && ctx.Err() == nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return nil, false, fmt.Errorf("no response from %s: %w", r.addr, err)
}

// readResponseError decodes an error response. A response that is not in the members' format yields
// a plain error, because it does not reveal whether the request took effect.
func readResponseError(addr string, res *http.Response) error {
	b, err := readLimited(res.Body, res.ContentLength, maxErrorBytes)
	if err != nil {
		return fmt.Errorf("cannot read the error response from %s: %w", addr, err)
	}
	e := &ResponseError{Status: res.StatusCode}
	if err := json.Unmarshal(b, e); err != nil || e.Code == "" || res.StatusCode < 400 {
		return fmt.Errorf("the server at %s is not a belfry member: it responded with HTTP status %s", addr, res.Status)
	}
	return e
}

// readLimited reads r to the end, and fails if it has more than limit bytes. The size is the
// expected length, or negative if unknown.
func readLimited(r io.Reader, size, limit int64) ([]byte, error) {
	if size > limit {
		return nil, fmt.Errorf("%w: the body has %d bytes, but the limit is %d", core.ErrInvalid, size, limit)
	}
	var b bytes.Buffer
	if size > 0 {
		b.Grow(int(min(size, 1<<20)) + bytes.MinRead) // capped, because the declared size may be false
	}
	n, err := b.ReadFrom(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, fmt.Errorf("%w: the body has more than %d bytes", core.ErrInvalid, limit)
	}
	return b.Bytes(), nil
}
