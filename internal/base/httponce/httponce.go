// Package httponce has what the senders of users' HTTP requests share, so that each request is sent
// once and as written.
package httponce

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Transport returns a transport that opens a connection for each request.
//
// If a reused connection breaks, net/http repeats a GET and any request with an Idempotency-Key,
// although the server may have handled it. Without that repeat, a request would fail whenever it
// crosses the server's closing of an idle connection. A new connection has neither problem.
func Transport() *http.Transport {
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSHandshakeTimeout: 10 * time.Second,
		DisableKeepAlives:   true,
	}
}

// SetHeaders gives req the user's headers, in place of any that it has under the same names.
func SetHeaders(req *http.Request, headers map[string]string) {
	own := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if strings.EqualFold(name, "Host") { // net/http ignores this name in Header
			req.Host = headers[name]
			continue
		}
		own.Add(name, headers[name])
	}
	maps.Copy(req.Header, own)
}

// RedirectTarget returns the address to which a response redirects, or "" if it is not a redirect.
func RedirectTarget(resp *http.Response) string {
	target, err := resp.Location()
	if err != nil || resp.StatusCode/100 != 3 {
		return ""
	}
	return Display(target)
}

// RetryAfter returns the delay that a response's Retry-After header requests, in the range from 0
// to limit. It returns false unless the header holds a number of seconds or an HTTP date. A date is
// compared with the response's Date header, because the server's clock may differ, or else with now.
func RetryAfter(h http.Header, now time.Time, limit time.Duration) (time.Duration, bool) {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(value, 64); err == nil && seconds >= 0 {
		return time.Duration(min(seconds, limit.Seconds()) * float64(time.Second)), true
	}
	until, err := http.ParseTime(value)
	if err != nil {
		return 0, false
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil {
		now = date
	}
	return max(0, min(until.Sub(now), limit)), true
}

// Display formats u without the user info, query and fragment, which may contain secrets.
func Display(u *url.URL) string { return u.Scheme + "://" + u.Host + u.EscapedPath() }
