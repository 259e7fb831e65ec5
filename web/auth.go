package web

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/rpc"
)

// A user is the authenticated client of a request.
type user struct {
	name      string // empty if unknown
	access    admin.Access
	revocable bool            // the access comes from named tokens
	token     admintype.Token // the named token whose secret the client has sent, if any

	unconfirmed bool // the store has not responded, so the access is that of an earlier request
}

// A credentialsError reports why a request is not authenticated.
type credentialsError struct{ detail, remedy string }

func (e *credentialsError) Error() string { return e.detail }

func unauthenticated(err error) bool {
	_, ok := errors.AsType[*credentialsError](err)
	return ok
}

// matchesNoToken reports whether the store has responded, and has no valid token for the credentials.
func matchesNoToken(err error) bool {
	return unauthenticated(err) || errors.Is(err, core.ErrForbidden) || errors.Is(err, core.ErrMigrating)
}

// errUnknownToken is the same for every wrong secret, so it does not reveal which tokens exist.
var (
	errNoToken      = &credentialsError{"the request has no token", "sign in, or send a token in the Authorization header, which a reverse proxy must forward; to get a token, run belfry token create"}
	errUnknownToken = &credentialsError{"the token is unknown or has been revoked", "use a valid named token, or the token that the server was configured with"}
	errNoUser       = &credentialsError{"the request has neither a user nor a named token", "sign in at the reverse proxy, and check that it sets the header in --http-user-header"}
)

// everything returns the access of a client without a scope.
func everything(write bool) admin.Access { //nolint:revive // mirrors Options.User
	if write {
		return admin.Access{{Role: admintype.RoleAdmin}}
	}
	return admin.Access{{Role: admintype.RoleViewer}}
}

// authorize returns an error unless the user has the role for at least some jobs. The Scheduler checks
// the scope. No user has the zero role.
func (u *user) authorize(role admintype.Role) error {
	switch {
	case role != 0 && u.access.Allows(role):
		return nil
	case role != 0 && !u.revocable:
		return errReadOnly
	}
	return fmt.Errorf("%w: this needs the %s role; use a token that has it", core.ErrForbidden, role)
}

type userKey struct{}

func userOf(ctx context.Context) user {
	u, _ := ctx.Value(userKey{}).(user)
	return u
}

// authenticate is middleware that checks the host, the origin and the client's credentials. Health
// checks need no credentials. Neither do the dashboard's static files, which contain no data and
// must load in order to prompt for the token.
func (a *api) authenticate(next http.Handler) http.Handler {
	origin := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		if !a.hostAllowed(r) {
			writeError(w, fmt.Errorf("%w: %q", errHost, r.Host))
			return
		}
		if origin.Check(r) != nil {
			writeError(w, fmt.Errorf("%w: the Origin header is %q and the Host header is %q", errOrigin, r.Header.Get("Origin"), r.Host))
			return
		}
		if !requiresAuth(r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}
		identify := a.identify
		if r.URL.Path == pathMetrics {
			identify = a.identifyScraper
		}
		u, err := identify(r)
		if err != nil {
			if unauthenticated(err) {
				w.Header().Set("WWW-Authenticate", "Bearer")
			}
			writeError(w, err)
			return
		}
		if !u.token.Expires.IsZero() {
			w.Header().Set(rpc.TokenCreatedHeader, u.token.Created.UTC().Format(time.RFC3339))
			w.Header().Set(rpc.TokenExpiresHeader, u.token.Expires.UTC().Format(time.RFC3339))
		}
		ctx, cancel := context.WithCancelCause(admin.WithAccess(context.WithValue(r.Context(), userKey{}, u), u.access))
		defer cancel(nil)
		if u.revocable {
			go a.watchAccess(r.Clone(ctx), u.access, cancel)
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// watchAccess cancels a long request, such as a stream, when its credentials lose their access. It
// returns when the request's context ends.
func (a *api) watchAccess(r *http.Request, access admin.Access, cancel context.CancelCauseFunc) {
	for ctxtime.Sleep(r.Context(), time.Second) {
		// While the store is down, the request cannot read anything new either.
		if u, err := a.identify(r); matchesNoToken(err) || err == nil && !reflect.DeepEqual(u.access, access) {
			cancel(fmt.Errorf("%w: the token has been revoked or has expired", core.ErrForbidden))
		}
	}
}

// requiresAuth reports whether a path exposes or changes job data. The session endpoint is exempt,
// because a client that signs in is not authenticated yet.
func requiresAuth(path string) bool {
	return path == pathMetrics || strings.HasPrefix(path, "/api/") && path != "/api/v1/session"
}

// identify returns the user of a request. It returns a [credentialsError] if the request is not
// authenticated.
func (a *api) identify(r *http.Request) (user, error) { return a.identifyWith(a.s, r) }

// A tokenChecker looks up the named tokens.
type tokenChecker interface {
	Authenticate(ctx context.Context, secret string) (admintype.Token, error)
	AccessOf(ctx context.Context, user string, groups []string) (admin.Access, error)
}

func (a *api) identifyWith(tokens tokenChecker, r *http.Request) (user, error) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	u, err := a.credentials(ctx, tokens, r)
	if a.opts.ReadOnly {
		u.access = slices.Clone(u.access)
		for i := range u.access {
			u.access[i].Role = admintype.RoleViewer
		}
	}
	return u, err
}

func (a *api) credentials(ctx context.Context, tokens tokenChecker, r *http.Request) (user, error) {
	o := &a.opts
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	bearer := strings.EqualFold(scheme, "Bearer") // RFC 9110 makes the scheme case-insensitive and allows extra spaces
	switch token = strings.TrimLeft(token, " "); {
	case bearer && strings.HasPrefix(token, admin.TokenPrefix):
		return a.byToken(ctx, tokens, token)
	case o.Identity != nil:
		return a.byIdentity(ctx, tokens, r)
	case o.User != nil:
		name, write := o.User(r)
		return user{name: sanitizeName(name), access: everything(write)}, nil
	case o.Trust != nil && o.Trust(r):
		return user{access: everything(true)}, nil
	case bearer:
		return a.byToken(ctx, tokens, token)
	}
	return a.byCookie(ctx, tokens, r)
}

// byIdentity returns the user that a reverse proxy has authenticated.
func (a *api) byIdentity(ctx context.Context, tokens tokenChecker, r *http.Request) (user, error) {
	name, groups := a.opts.Identity(r)
	if name == "" {
		return user{}, errNoUser
	}
	access, err := tokens.AccessOf(ctx, name, groups)
	if err == nil && len(access) == 0 {
		err = fmt.Errorf("%w: no token names the user %q or one of the user's groups %q; an administrator can add one with belfry token create --user or --group",
			core.ErrForbidden, sanitizeName(name), groups)
	}
	return user{name: sanitizeName(name), access: access, revocable: true}, err
}

// maxUserName is the maximum length of a user name, in runes. The name is stored as part of a
// reason, which is limited to 500 bytes.
const maxUserName = 60

// sanitizeName turns a user name into a short, single line of valid UTF-8.
func sanitizeName(name string) string {
	runes := []rune(strings.Join(strings.Fields(strings.ToValidUTF8(name, "?")), " "))
	return string(runes[:min(len(runes), maxUserName)])
}

// hostAllowed reports whether the request's Host header is acceptable. The check prevents DNS
// rebinding, in which a malicious site points its own name at a loopback address to reach the
// server through a visitor's browser. Custom authentication ([Options.User]) already blocks that
// attack, so the check then applies only if [Options.Hosts] is set.
func (a *api) hostAllowed(r *http.Request) bool {
	if len(a.opts.Hosts) == 0 {
		local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		if a.opts.User != nil || a.opts.Identity != nil || !ok || !IsLoopback(local.String()) {
			return true
		}
	}
	asked := hostOf(r.Host)
	return IsLoopback(asked) || slices.ContainsFunc(a.opts.Hosts, func(h string) bool { return strings.EqualFold(hostOf(h), asked) })
}

func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return strings.Trim(address, "[]")
}

// IsLoopback reports whether address, with or without a port, is localhost or a loopback IP
// address.
func IsLoopback(address string) bool {
	host := hostOf(address)
	ip := net.ParseIP(host)
	return strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback()
}
