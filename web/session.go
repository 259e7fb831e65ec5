package web

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// sessionLife is how long a browser stays signed in.
const sessionLife = 30 * 24 * time.Hour

// A signIn is the request body of PUT /session.
type signIn struct {
	Token string `json:"token"`
}

func (a *api) byToken(ctx context.Context, given string) (user, error) {
	switch {
	case given == "":
		return user{}, errNoToken
	case secretsEqual(given, a.opts.Token):
		return user{access: everything(true)}, nil
	case secretsEqual(given, a.opts.ReadToken):
		return user{access: everything(false)}, nil
	case !strings.HasPrefix(given, core.TokenPrefix):
		return user{}, errUnknownToken
	}
	t, err := a.s.Authenticate(ctx, given)
	if expired, ok := errors.AsType[*core.TokenExpiredError](err); ok {
		return user{}, &credentialsError{expired.Error(), "ask an administrator for a new token"}
	}
	if errors.Is(err, core.ErrNotFound) {
		return user{}, errUnknownToken
	}
	return user{name: t.Name, access: core.Access{t.Grant}, revocable: true, token: t}, err
}

// secretsEqual compares two secrets in constant time. An empty secret matches nothing.
func secretsEqual(given, want string) bool {
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(want))
	return want != "" && subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

// Browsers authenticate with a cookie, because EventSource cannot send an Authorization header. The
// cookie holds an expiry time, a random value and an HMAC keyed with the token. Any pod with the
// same token can verify it without storing sessions.

// signCookie returns text followed by its HMAC, for use as a cookie value.
func signCookie(token, text string) string {
	mac := hmac.New(sha256.New, []byte(token))
	mac.Write([]byte("belfry session " + text))
	return text + "." + hex.EncodeToString(mac.Sum(nil))
}

// cookieName derives the cookie's name from the token. Browsers send a host's cookies to all of its
// ports, so servers with different tokens need different names.
func cookieName(token string) string {
	sum := sha256.Sum256([]byte("belfry cookie " + token))
	return "belfry-" + hex.EncodeToString(sum[:4])
}

// namedCookie holds the secret of a named token. The servers know only its hash, so they have no key
// for an HMAC.
const namedCookie = "belfry-token"

func (a *api) byCookie(ctx context.Context, r *http.Request) (user, error) {
	for _, token := range []string{a.opts.Token, a.opts.ReadToken} {
		if token == "" {
			continue
		}
		c, err := r.Cookie(cookieName(token))
		if err != nil {
			continue
		}
		text, _, _ := strings.Cut(c.Value, ".")
		end, _, _ := strings.Cut(text, "-")
		until, err := strconv.ParseInt(end, 10, 64)
		if err == nil && secretsEqual(c.Value, signCookie(token, text)) && time.Now().Unix() < until {
			return a.byToken(ctx, token)
		}
	}
	if c, err := r.Cookie(namedCookie); err == nil && strings.HasPrefix(c.Value, core.TokenPrefix) {
		return a.byToken(ctx, c.Value)
	}
	return user{}, errNoToken
}

// login exchanges a token for a session cookie. The cookie has no explicit path, so browsers scope
// it to the API under any prefix.
func (q *request) login() (any, error) {
	var in signIn
	if err := q.decode(&in); err != nil {
		return nil, err
	}
	u, err := q.api.byToken(q.Context(), in.Token)
	if err != nil {
		return nil, err
	}
	if u.revocable {
		q.clearSharedCookies()
		q.setCookie(namedCookie, in.Token, int(sessionLife.Seconds()))
		return nil, nil //nolint:nilnil // a nil response means 204 No Content
	}
	text := strconv.FormatInt(time.Now().Add(sessionLife).Unix(), 10) + "-" + rand.Text()
	q.setCookie(cookieName(in.Token), signCookie(in.Token, text), int(sessionLife.Seconds()))
	return nil, nil //nolint:nilnil // a nil response means 204 No Content
}

// logout clears the session cookies.
func (q *request) logout() (any, error) {
	q.clearSharedCookies()
	if _, err := q.Cookie(namedCookie); err == nil {
		q.setCookie(namedCookie, "", -1)
	}
	return nil, nil //nolint:nilnil // a nil response means 204 No Content
}

func (q *request) clearSharedCookies() {
	for _, token := range []string{q.api.opts.Token, q.api.opts.ReadToken} {
		if token != "" {
			q.setCookie(cookieName(token), "", -1)
		}
	}
}

func (q *request) setCookie(name, value string, seconds int) {
	http.SetCookie(q.w, &http.Cookie{ //nolint:gosec // a browser would not send a Secure cookie over plain HTTP
		Name: name, Value: value, MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: q.TLS != nil || q.Header.Get("X-Forwarded-Proto") == "https",
	})
}
