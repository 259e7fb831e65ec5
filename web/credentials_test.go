package web

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestTokenErrorsDiffer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		secrets := map[string]string{}
		for _, name := range []string{"expired", "revoked"} {
			token := admintype.Token{Name: name, Role: admintype.RoleViewer, Expires: time.Now().Add(time.Minute)}
			secret, err := admin.New(b.s).CreateToken(t.Context(), token)
			if err != nil {
				t.Fatal(err)
			}
			secrets[name] = secret
		}
		if err := admin.New(b.s).RevokeToken(t.Context(), "revoked"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute + time.Second)

		const unknown = "the token is unknown or has been revoked"
		for _, c := range []struct{ secret, want string }{
			{"", "the request has no token"},
			{secrets["expired"], "expired at 2000-01-01T00:01:00Z"},
			{secrets["revoked"], unknown},
			{"belfry_expired_guess", unknown}, // only the secret reveals that a token exists
			{"belfry_nobody_guess", unknown},
			{"a wrong shared token", unknown},
		} {
			header := []string{"Authorization", "Bearer " + c.secret}
			bearer := b.send(http.MethodGet, "/api/v1/jobs", "", header...)
			login := b.send(http.MethodPut, "/api/v1/session", `{"token": "`+c.secret+`"}`, "Content-Type", "application/json")
			if bearer.Code != http.StatusUnauthorized || bearer.Header().Get("WWW-Authenticate") == "" || login.Code != bearer.Code {
				t.Errorf("%q: a request gets %d %v, and signing in gets %d", c.secret, bearer.Code, bearer.Header(), login.Code)
			}
			for _, body := range []string{bearer.Body.String(), login.Body.String()} {
				if !strings.Contains(body, c.want) || !strings.Contains(body, "problem:no-token") {
					t.Errorf("%q: got %s, want %q", c.secret, body, c.want)
				}
			}

			if c.secret == "" {
				c.want = "requires a token, and none is set"
			}
			_, err := b.remote(header).Now(t.Context())
			if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%q: the CLI gets %v, want %q", c.secret, err, c.want)
			}
		}
	})
}

func TestClientURLWithAPIPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		header := b.as("ci", admintype.RoleViewer, admintype.Grant{})
		handler := b.handler
		for _, mount := range []string{"", "/cron", "/api/v1"} {
			b.handler = http.StripPrefix(mount, handler)
			c := b.remote(header)
			c.URL += mount
			if _, err := c.Now(t.Context()); err != nil {
				t.Errorf("%s: %v", c.URL, err)
			}
			right := c.URL
			for _, path := range []string{"/api", "/api/v1", "/api/v1/rpc", "/api/v1/jobs"} {
				c.URL = right + path
				_, err := c.Now(t.Context())
				if err == nil || errors.Is(err, errors.ErrUnsupported) || !strings.HasSuffix(err.Error(), "use the dashboard's URL, "+right) {
					t.Errorf("%s: %v", c.URL, err)
				}
			}
		}
	})
}
