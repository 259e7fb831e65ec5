package web

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// sessionLife is how long a browser stays signed in.
const sessionLife = 30 * 24 * time.Hour

// A signIn is the request body of PUT /session.
type signIn struct {
	Token string `json:"token"`
}

func (a *api) byToken(ctx context.Context, tokens tokenChecker, given string) (user, error) {
	switch {
	case given == "":
		return user{}, errNoToken
	case secretsEqual(given, a.opts.Token):
		return user{access: everything(true)}, nil
	case secretsEqual(given, a.opts.ReadToken):
		return user{access: everything(false)}, nil
	case !strings.HasPrefix(given, admin.TokenPrefix):
		return user{}, errUnknownToken
	}
	t, err := tokens.Authenticate(ctx, given)
	if expired, ok := errors.AsType[*admin.TokenExpiredError](err); ok {
		return user{}, &credentialsError{expired.Error(), "ask an administrator for a new token"}
	}
	if errors.Is(err, core.ErrNotFound) {
		return user{}, errUnknownToken
	}
	return user{name: t.Name, access: admin.Access{t.Grant}, revocable: true, token: t}, err
}

// secretsEqual compares two secrets in constant time. An empty secret matches nothing.
func secretsEqual(given, want string) bool {
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(want))
	return want != "" && subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

// A browser's session has two parts, and needs no state on the servers. Browsers send a host's
// cookies to all of its ports, including those of other accounts, so the cookie is encrypted with a
// random session key. The dashboard keeps that key in localStorage, which is separate for each
// port, and sends it in sessionKeyHeader.
//
// For a shared token, the plaintext is an expiry time and an HMAC keyed with the token. For a named
// token it is the token, because the servers know only its hash and so have no key for an HMAC.
const sessionKeyHeader = "Belfry-Session-Key"

// signExpiry returns a Unix time followed by its HMAC.
func signExpiry(token string, until int64) string {
	text := strconv.FormatInt(until, 10)
	mac := hmac.New(sha256.New, []byte(token))
	mac.Write([]byte("belfry session expiry " + text))
	return text + "." + hex.EncodeToString(mac.Sum(nil))
}

// cookieName derives the cookie's name from the session key, so that signing in on one port does not
// replace the cookie of another.
func cookieName(key string) string {
	sum := sha256.Sum256([]byte("belfry cookie " + key))
	return "belfry-session-" + hex.EncodeToString(sum[:4])
}

func cookieCipher(key string) cipher.AEAD {
	sum := sha256.Sum256([]byte("belfry session key " + key))
	block, err := aes.NewCipher(sum[:])
	if err != nil {
		panic(err) // unreachable: the key has a valid size
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // unreachable: the cipher is AES
	}
	return aead
}

func encryptCookie(key, text string) string {
	sealed := cookieCipher(key).Seal(nil, nil, []byte(text), nil)
	return base64.RawURLEncoding.EncodeToString(sealed)
}

// decryptCookie returns the plaintext of the request's session cookie. It returns "" unless the
// request has both the cookie and its key.
func decryptCookie(r *http.Request) string {
	key := r.Header.Get(sessionKeyHeader)
	c, err := r.Cookie(cookieName(key))
	if err != nil {
		return ""
	}
	encrypted, err := base64.RawURLEncoding.DecodeString(c.Value)
	if err != nil {
		return ""
	}
	text, err := cookieCipher(key).Open(nil, nil, encrypted, nil)
	if err != nil {
		return ""
	}
	return string(text)
}

func (a *api) byCookie(ctx context.Context, tokens tokenChecker, r *http.Request) (user, error) {
	text := decryptCookie(r)
	if strings.HasPrefix(text, admin.TokenPrefix) {
		return a.byToken(ctx, tokens, text)
	}
	end, _, _ := strings.Cut(text, ".")
	until, err := strconv.ParseInt(end, 10, 64)
	if err != nil || time.Now().Unix() >= until {
		return user{}, errNoToken
	}
	for _, token := range []string{a.opts.Token, a.opts.ReadToken} {
		if token != "" && secretsEqual(text, signExpiry(token, until)) {
			return a.byToken(ctx, tokens, token)
		}
	}
	return user{}, errNoToken
}

// login exchanges a token for a session cookie and its key, and clears the previous session's cookie.
// The cookie has no explicit path, so browsers scope it to the API under any prefix.
func (q *request) login(in signIn) (any, error) {
	u, err := q.api.byToken(q.Context(), q.api.s, in.Token)
	if err != nil {
		return nil, err
	}
	text := in.Token
	if !u.revocable {
		text = signExpiry(in.Token, time.Now().Add(sessionLife).Unix())
	}
	clearCookie(q.w, q.Request, cookieName(q.Header.Get(sessionKeyHeader)))
	key := rand.Text()
	setCookie(q.w, q.Request, cookieName(key), encryptCookie(key, text), int(sessionLife.Seconds()))
	q.w.Header().Set(sessionKeyHeader, key)
	return nil, nil //nolint:nilnil // a nil response means 204 No Content
}

// logout clears the session cookie.
func (q *request) logout() (any, error) {
	clearCookie(q.w, q.Request, cookieName(q.Header.Get(sessionKeyHeader)))
	return nil, nil //nolint:nilnil // a nil response means 204 No Content
}

// clearCookie makes the browser delete a cookie, if the request has it.
func clearCookie(w http.ResponseWriter, r *http.Request, name string) {
	if _, err := r.Cookie(name); err == nil {
		setCookie(w, r, name, "", -1)
	}
}

func setCookie(w http.ResponseWriter, r *http.Request, name, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: value, MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https",
	})
}
