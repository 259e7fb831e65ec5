package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/httponce"
)

// A StoreError reports that the server responds, but its store does not.
type StoreError struct{ Err error }

func (e *StoreError) Error() string { return "the store is not responding: " + e.Err.Error() }
func (e *StoreError) Unwrap() error { return e.Err }

const proxyRemedy = "use the URL of belfry's dashboard, and let a reverse proxy forward " + rpcPath + " without a login page"

// refusal returns the error for a response that is not the result of a call.
func (c *Client) refusal(method string, resp *http.Response, lost func(error) error) error {
	var p struct {
		Type   string `json:"type"`
		Title  string `json:"title"`
		Detail string `json:"detail"`
		Remedy string `json:"remedy"`
	}
	_ = json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&p) // a proxy may send HTML
	e := &serverError{text: strings.TrimSuffix(p.Detail+"; "+p.Remedy, "; "), is: []error{core.ErrRefused}}
	kind, ours := strings.CutPrefix(p.Type, "urn:belfry:problem:")

	// The detail of an unknown path starts with the path as the server has received it.
	excess, _, named := strings.Cut(p.Detail, rpcPath+method+" ")
	wrongURL := kind == "not-found" && named && excess != ""

	switch target := httponce.RedirectTarget(resp); {
	case target != "":
		e.text = fmt.Sprintf("%s has responded with %s, a redirect to %s; %s", c.URL, resp.Status, target, proxyRemedy)
	case !ours && resp.StatusCode >= http.StatusInternalServerError:
		return lost(fmt.Errorf("a proxy has responded with %s", resp.Status))
	case !ours && resp.StatusCode == http.StatusBadRequest && resp.TLS == nil:
		e.text = c.URL + " has responded with " + resp.Status + "; the server may expect https://"
	case !ours:
		e.text = fmt.Sprintf("%s has responded with %s; %s", c.URL, resp.Status, proxyRemedy)
	case kind == "no-answer" && strings.Contains(p.Title, "shutting down"):
		return c.Unreachable(errors.New("the server is shutting down; try again"))
	case kind == "no-answer":
		return c.Unreachable(&StoreError{errors.New(p.Detail)})
	case kind == "no-token" && c.Token == "":
		e.text = c.URL + " requires a token, and none is set; set BELFRY_API_TOKEN, or add ?token_file=FILE to the URL"
	case kind == "no-token":
		e.text = c.URL + ": " + p.Detail + "; set BELFRY_API_TOKEN or token_file to a valid token"
	case wrongURL:
		e.text = fmt.Sprintf("%s is a path of the API, which the command adds itself; use the dashboard's URL, %s", c.URL, strings.TrimSuffix(c.URL, excess))
	case kind == "not-found":
		e.text = c.URL + " runs a version of belfry that lacks this operation; upgrade the server, or use the URL of the store"
		e.is = append(e.is, errors.ErrUnsupported)
	case kind == "migrating":
		e.is = []error{core.ErrMigrating}
	case kind == "invalid":
		e.is = []error{core.ErrInvalid}
	}
	return e
}

// healthTimeout limits the health check that follows a timeout.
const healthTimeout = 3 * time.Second

// explainTimeout returns a [StoreError] if a call has timed out although the server is healthy. A
// server sends heartbeats as long as its store responds, and its health check needs no store.
func (c *Client) explainTimeout(ctx context.Context, err error) error {
	if !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healthTimeout)
	defer cancel()
	req, failure := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+"/healthz", http.NoBody)
	if failure != nil {
		return err
	}
	c.authorize(req) // for a reverse proxy that passes only requests with a token
	resp, failure := c.HTTP.Do(req)
	if failure != nil {
		return err
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 16))
	if resp.StatusCode != http.StatusOK || string(body) != "ok\n" { // a proxy may send a login page
		return err
	}
	return &StoreError{context.DeadlineExceeded}
}
