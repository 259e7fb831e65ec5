package rpc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"reflect"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// ActorHeader carries the name for the audit log, URL-encoded. A server ignores it if the credentials have
// a name.
const ActorHeader = "Belfry-Actor"

// rpcPath precedes the name of the method in a request's path.
const rpcPath = "/api/v1/rpc/"

// A Client calls the methods of a server's [Local].
type Client struct {
	URL   string // the dashboard's URL, without a final slash
	Token string
	HTTP  *http.Client

	// Watch runs each step that waits for the server. It lets the caller apply an idle timeout.
	Watch func(ctx context.Context, wait func() error) error

	// Unreachable wraps an error of the connection.
	Unreachable func(error) error

	credentials atomic.Pointer[Credentials]
}

// exchange sends a request and passes each frame to handle until that returns false. It never repeats a
// request.
func (c *Client) exchange(ctx context.Context, method string, args []any, handle func(*frame) (more bool, err error)) error {
	var sent atomic.Bool
	lost := func(err error) error {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err
		}
		if sent.Load() {
			err = c.explainTimeout(ctx, err)
		}
		if sent.Load() && Methods()[method].Writes() {
			return fmt.Errorf("%w; check the result before you repeat the command: %w", core.ErrUncertain, c.Unreachable(err))
		}
		return c.Unreachable(err)
	}
	req, err := c.request(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }}), method, args)
	if err != nil {
		return err
	}
	var resp *http.Response
	if err := c.Watch(ctx, func() (err error) {
		resp, err = c.HTTP.Do(req) //nolint:bodyclose // closed below
		return err
	}); err != nil {
		return lost(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != ContentType {
		var refusal error
		_ = c.Watch(ctx, func() error { refusal = c.refusal(method, resp, lost); return nil })
		return refusal
	}
	c.recordCredentials(resp)
	d := json.NewDecoder(resp.Body)
	d.UseNumber()
	for {
		var f frame
		if err := c.Watch(ctx, func() error { return d.Decode(&f) }); err != nil {
			return lost(fmt.Errorf("the response ended early: %w", cmp.Or(ctx.Err(), err)))
		}
		if f.Results != nil {
			_ = c.Watch(ctx, func() error { d.More(); return nil }) // reading the end lets the connection be reused
		}
		if more, err := handle(&f); !more || err != nil {
			return err
		}
	}
}

func (c *Client) request(ctx context.Context, method string, args []any) (*http.Request, error) {
	encoded := make([]any, len(args))
	for i, arg := range args {
		encoded[i] = encode(reflect.ValueOf(arg))
	}
	body, err := json.Marshal(encoded)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", core.ErrInvalid, err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL+rpcPath+method, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", core.ErrInvalid, err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(ActorHeader, url.QueryEscape(admin.ActorOf(ctx)))
	c.authorize(req)
	return req, nil
}

// call calls a method, and decodes its results except for the error.
func (c *Client) call(ctx context.Context, method string, results []any, args ...any) (failure error) {
	err := c.exchange(ctx, method, args, func(f *frame) (bool, error) {
		if f.Results == nil {
			return true, nil
		}
		return false, decodeAll(f.Results, append(results, &failure))
	})
	if err != nil {
		return err
	}
	return failure
}

func decodeAll(in, pointers []any) error {
	if len(in) != len(pointers) {
		return errors.New("the server's response has another format; use the same version of belfry as the server")
	}
	for i := range in {
		if err := (decoder{}).decode(in[i], reflect.ValueOf(pointers[i]).Elem()); err != nil {
			return fmt.Errorf("decode the server's response: %w", err)
		}
	}
	return nil
}

// get calls a method that returns one value and an error.
func get[T any](ctx context.Context, c *Client, method string, args ...any) (result T, err error) {
	err = c.call(ctx, method, []any{&result}, args...)
	return result, err
}

// stream calls a method that returns an iterator.
func stream[T any](ctx context.Context, c *Client, method string, args ...any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		err := c.exchange(ctx, method, args, func(f *frame) (bool, error) {
			if f.Item == nil {
				return f.Results == nil, nil
			}
			var item T
			var failure error
			if err := decodeAll(f.Item, []any{&item, &failure}); err != nil {
				return false, err
			}
			return yield(item, failure), nil
		})
		if err != nil {
			var zero T
			yield(zero, err)
		}
	}
}
