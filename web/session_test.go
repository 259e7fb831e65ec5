package web

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// signIn returns the headers of a browser that has signed in: first the cookie, and then its key.
func (b *fixture) signIn(token string) []string {
	b.t.Helper()
	w := b.send("PUT", "/api/v1/session", `{"token": "`+token+`"}`)
	set := w.Result().Cookies()
	if w.Code != http.StatusNoContent || len(set) != 1 || !set[0].HttpOnly || set[0].SameSite != http.SameSiteStrictMode {
		b.t.Fatalf("sign in: %d %v", w.Code, set)
	}
	return []string{"Cookie", set[0].Name + "=" + set[0].Value, sessionKeyHeader, w.Header().Get(sessionKeyHeader)}
}

// A server on another port of the same host receives the cookie, but not the session key.
func TestReplayedCookieIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		opts := Options{Token: "write-token", ReadToken: "read-token"}
		b := newFixture(t, opts)
		b.put(hourly("a", "work"))
		otherPod := &fixture{t: t, handler: Handler(b.s, &opts)}
		named := strings.TrimPrefix(b.as("ops", admintype.RoleAdmin, admintype.Grant{})[1], "Bearer ")
		otherKey := b.signIn(opts.ReadToken)[3]
		for _, token := range []string{opts.Token, opts.ReadToken, named} {
			browser := b.signIn(token)
			otherPod.read("GET", "/api/v1/jobs", "", browser...)

			cookie, key := browser[1], browser[3]
			_, value, _ := strings.Cut(cookie, "=")
			decoded, err := base64.RawURLEncoding.DecodeString(value)
			if text := cookie + string(decoded); err != nil || strings.Contains(text, token) || strings.Contains(text, key) {
				t.Errorf("the cookie %s reveals the token or the key: %v", cookie, err)
			}
			for name, headers := range map[string][]string{
				"the cookie alone":      {"Cookie", cookie},
				"the key alone":         {sessionKeyHeader, key},
				"another session's key": {"Cookie", cookieName(otherKey) + "=" + value, sessionKeyHeader, otherKey},
				"an empty key":          {"Cookie", cookieName("") + "=" + value},
				"a truncated cookie":    {"Cookie", cookieName(key) + "=" + value[:4], sessionKeyHeader, key},
				"the cookie as a token": {"Authorization", "Bearer " + value},
			} {
				for _, request := range []string{
					"GET /api/v1/jobs", "GET /api/v1/events", "GET /api/v1/runs/a/log/download", "GET /metrics",
					"POST /api/v1/jobs/a/runs", "POST /api/v1/rpc/Put",
				} {
					method, path, _ := strings.Cut(request, " ")
					if w := b.send(method, path, "", headers...); w.Code != http.StatusUnauthorized {
						t.Errorf("%s with %s: status %d", request, name, w.Code)
					}
				}
			}
		}
	})
}

func TestObsoleteCookiesAreCleared(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Token: "shared"})
		named := strings.TrimPrefix(b.as("ops", admintype.RoleAdmin, admintype.Grant{})[1], "Bearer ")
		for _, c := range []struct {
			name, method, path, body string
			headers                  []string
			status                   int
		}{
			{"signing out", "DELETE", "session", "", b.signIn(named), 204},
			{"signing in again", "PUT", "session", `{"token": "shared"}`, b.signIn("shared"), 204},
		} {
			w := b.send(c.method, "/api/v1/"+c.path, c.body, c.headers...)
			name, _, _ := strings.Cut(c.headers[1], "=")
			if set := w.Result().Cookies(); w.Code != c.status || len(set) == 0 || set[0].Name != name || set[0].MaxAge >= 0 {
				t.Errorf("%s: status %d, cookies %v", c.name, w.Code, set)
			}
		}
	})
}
