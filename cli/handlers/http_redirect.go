package handlers

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/base/httponce"
)

const maxRedirects = 10

// A redirectPolicy decides which redirects a request follows, and which headers it may send to
// their targets.
type redirectPolicy struct {
	payload *HTTPPayload
	secrets *runSecrets
	out     io.Writer                                  // the run's masked output
	next    func(*http.Request, []*http.Request) error // the client's own policy, or nil

	leftOrigin bool
}

// check implements [http.Client.CheckRedirect].
func (r *redirectPolicy) check(req *http.Request, via []*http.Request) error {
	p, resp, last := r.payload, req.Response, via[len(via)-1]
	fmt.Fprintf(r.out, "belfry: %s %s: %d redirect to %s\n", last.Method, httponce.Display(last.URL), resp.StatusCode, httponce.Display(req.URL))
	if !mayFollow(last) || p.FollowRedirects != nil && !*p.FollowRedirects || slices.Contains(p.ExpectStatus, resp.StatusCode) {
		return http.ErrUseLastResponse
	}
	if r.next == nil && len(via) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects; check the server for a redirect loop", maxRedirects)
	}
	req.Close = last.Close
	r.leftOrigin = r.leftOrigin || !sameOrigin(last.URL, req.URL)
	r.stripHeaders(req.Header, via[0].Header)
	if r.next != nil {
		if err := r.next(req, via); err != nil {
			return err
		}
	}
	// Read the body to the end, because the server may still be working. A read error does not
	// invalidate the redirect.
	_, _ = io.Copy(io.Discard, resp.Body)
	return nil
}

// mayFollow reports whether a request may follow a redirect. Any other request would lose its method
// or body, or be sent twice.
func mayFollow(req *http.Request) bool {
	return (req.Method == http.MethodGet || req.Method == http.MethodHead) && req.ContentLength == 0
}

// stripHeaders removes the automatic Referer, which repeats the query. Outside the first origin it
// also removes the payload's headers, because any custom header can be a credential.
func (r *redirectPolicy) stripHeaders(header, original http.Header) {
	if original.Get("Referer") == "" {
		header.Del("Referer")
	}
	if !r.leftOrigin {
		return
	}
	harmless := []string{"Accept", "Accept-Encoding", "Accept-Language", "Content-Type", "User-Agent"}
	for name, value := range r.payload.Headers {
		if !slices.Contains(harmless, http.CanonicalHeaderKey(name)) || r.secrets.appearIn(value) {
			header.Del(name)
		}
	}
}

// sameOrigin compares scheme, host and port. It accepts an upgrade to HTTPS on the default ports.
func sameOrigin(from, to *url.URL) bool {
	a, b := schemeAndPort(from), schemeAndPort(to)
	return strings.EqualFold(from.Hostname(), to.Hostname()) && (a == b || a == "http:80" && b == "https:443")
}

func schemeAndPort(u *url.URL) string {
	if u.Scheme == "https" {
		return "https:" + cmp.Or(u.Port(), "443")
	}
	return u.Scheme + ":" + cmp.Or(u.Port(), "80")
}
