package web

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// An outageFixture is a server whose store follows a fault rule while broken is set.
type outageFixture struct {
	fixture

	other   *core.Scheduler // another server, which always reaches the store
	broken  atomic.Bool
	secrets map[string]string // by token name
}

func newOutageFixture(t *testing.T, fault faultstore.Rule, opts Options, tokens ...admintype.Token) *outageFixture {
	t.Helper()
	store := memory.New()
	t.Cleanup(func() { store.Close() })
	b := &outageFixture{secrets: map[string]string{}}
	fault.While = &b.broken
	s, err := core.New(faultstore.Wrap(store, fault), nil)
	if err == nil {
		b.other, err = core.New(store, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.fixture = fixture{t: t, s: s, handler: Handler(s, &opts)}
	for _, token := range tokens {
		token.Role = admintype.RoleAdmin
		if b.secrets[token.Name], err = admin.New(b.other).CreateToken(t.Context(), token); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func (b *outageFixture) get(path, token string) (status int, body string) {
	w := b.send("GET", path, "", "Authorization", "Bearer "+b.secrets[token])
	return w.Code, w.Body.String()
}

func (b *outageFixture) wantStatus(status int, path string, tokens ...string) {
	b.t.Helper()
	for _, token := range tokens {
		if got, body := b.get(path, token); got != status {
			b.t.Errorf("%s with the token %s: %d, want %d: %.200s", path, token, got, status, body)
		}
	}
}

var errStoreDown = &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}

func TestVerifiedTokenReadsMetricsWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	hang := func(c *faultstore.Call) {
		<-c.Ctx.Done()
		c.Err = c.Ctx.Err()
	}
	for name, fault := range map[string]faultstore.Rule{
		"refusing": {Methods: faultstore.Requests, Refuse: errStoreDown},
		"hanging":  {Methods: faultstore.Requests, Before: hang},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				b := newOutageFixture(t, fault, Options{Trust: nobody},
					admintype.Token{Name: "used"}, admintype.Token{Name: "unused"}, admintype.Token{Name: "revoked-here"}, admintype.Token{Name: "revoked-elsewhere"},
					admintype.Token{Name: "expiring", Expires: time.Now().Add(time.Minute)},
					admintype.Token{Name: "team", Queues: []string{"mail"}},
					admintype.Token{Name: "no-queue", Prefixes: []string{"mail/"}})
				b.secrets["guessed"] = admin.TokenPrefix + "used_guess"
				b.wantStatus(http.StatusOK, "/api/v1/me", "used", "revoked-here", "revoked-elsewhere", "expiring", "team", "no-queue")
				if err := admin.New(b.other).RevokeToken(t.Context(), "revoked-elsewhere"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * time.Second)
				b.wantStatus(http.StatusOK, "/metrics", "used") // the server reads all tokens
				if err := admin.New(b.s).RevokeToken(t.Context(), "revoked-here"); err != nil {
					t.Fatal(err)
				}

				b.broken.Store(true)
				time.Sleep(10 * time.Second)
				b.wantStatus(http.StatusOK, "/metrics", "expiring")
				time.Sleep(time.Hour)
				for token, seesAll := range map[string]bool{"used": true, "team": false} {
					began := time.Now()
					status, body := b.get("/metrics", token)
					if status != http.StatusOK || !strings.Contains(body, "\nbelfry_store_up 0\n") || strings.Contains(body, "belfry_start_delay") != seesAll {
						t.Errorf("the token %s: %d %.300s", token, status, body)
					}
					if took := time.Since(began); took > 6*time.Second {
						t.Errorf("the scrape with the token %s took %v", token, took)
					}
				}
				b.wantStatus(http.StatusForbidden, "/metrics", "no-queue")
				b.wantStatus(http.StatusServiceUnavailable, "/metrics", "unused", "guessed", "expiring", "revoked-here", "revoked-elsewhere")
				for _, path := range []string{"/api/v1/me", "/api/v1/openapi.json", "/api/v1/jobs"} {
					b.wantStatus(http.StatusServiceUnavailable, path, "used")
				}
				time.Sleep(time.Minute) // for the checks and reads that outlive their requests
			})
		})
	}
}

func TestProxyUserReadsMetricsWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		identity := func(r *http.Request) (string, []string) { return r.Header.Get("Remote-User"), nil }
		b := newOutageFixture(t, faultstore.Rule{Methods: faultstore.Requests, Refuse: errStoreDown}, Options{Identity: identity},
			admintype.Token{Name: "monitoring", Users: []string{"prometheus"}})
		scrape := func(user string) int { return b.send("GET", "/metrics", "", "Remote-User", user).Code }
		before := scrape("prometheus")
		b.broken.Store(true)
		time.Sleep(time.Minute)
		if during, stranger := scrape("prometheus"), scrape("stranger"); before != http.StatusOK || during != http.StatusOK || stranger != http.StatusServiceUnavailable {
			t.Errorf("the status is %d before the outage, %d during it, and %d for another user", before, during, stranger)
		}
	})
}

// A scrape does not wait for a slow token check, but the result of that check applies to the next one.
func TestSlowStoreStillRevokesTheTokenOfAScrape(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		slow := func(c *faultstore.Call) {
			time.Sleep(2 * tokenCheckTimeout)
			c.Err = c.Ctx.Err()
		}
		b := newOutageFixture(t, faultstore.Rule{Methods: faultstore.List, Before: slow}, Options{Trust: nobody}, admintype.Token{Name: "old"})
		b.wantStatus(http.StatusOK, "/metrics", "old")
		if err := admin.New(b.other).RevokeToken(t.Context(), "old"); err != nil {
			t.Fatal(err)
		}
		b.broken.Store(true)
		time.Sleep(time.Minute)
		b.wantStatus(http.StatusOK, "/metrics", "old")
		time.Sleep(15 * time.Second)
		b.wantStatus(http.StatusUnauthorized, "/metrics", "old")
	})
}
