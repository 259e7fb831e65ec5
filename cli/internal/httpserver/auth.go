package httpserver

import (
	"log/slog"
	"net/http"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/web"
)

// minTokenLength is the minimum length at which a random token is impractical to guess.
const minTokenLength = 16

func readToken(env *cmdutil.Env, c *cli.Context, flag, variable string) (string, error) {
	name := c.String(flag)
	if name == "" {
		token, _ := env.LookupEnv(variable)
		return checkToken(token, variable)
	}
	token, err := readTokenFile(env, flag, name)
	if err != nil {
		return "", &FileError{err}
	}
	return token, nil
}

func readTokenFile(env *cmdutil.Env, flag, name string) (string, error) {
	data, err := env.ReadInput(name, 4096)
	if err != nil {
		return "", cmdutil.Usagef("--%s: %w", flag, err)
	}
	if strings.TrimSpace(string(data)) == "" {
		return "", cmdutil.Usagef("--%s: %s is empty; generate a token with: openssl rand -hex 32", flag, cmdutil.DisplayName(name))
	}
	return checkToken(string(data), "--"+flag)
}

// checkToken trims a token from the named flag or variable, and rejects a short one.
func checkToken(token, where string) (string, error) {
	token = strings.TrimSpace(token)
	if token != "" && len(token) < minTokenLength {
		return "", cmdutil.Usagef("%s: the token is too short; generate one with: openssl rand -hex 32", where)
	}
	return token, nil
}

// checkAuth validates the authentication flags. A non-loopback listener requires either a token or
// --http-guarded. Without either, a loopback listener admits its owner and named tokens.
func (w *Server) checkAuth(c *cli.Context, host string) error {
	o, guarded := &w.options, c.Bool(flagGuarded)
	headers, err := parseIdentityHeaders(c)
	if err != nil {
		return err
	}
	w.needsToken = o.Token != "" || o.ReadToken != "" || c.Bool(flagRequireToken)
	switch {
	case guarded && w.needsToken:
		return cmdutil.Usagef("--%s cannot be combined with a token for HTTP authentication; remove either the flag or the token", flagGuarded)
	case headers.user != "" && !guarded:
		return cmdutil.Usagef("--%s requires --%s, because any client can send a header; add the flag if only your reverse proxy can reach this server", flagUserHeader, flagGuarded)
	case headers.user != "":
		o.Identity = headers.identify
	case guarded:
		o.User = w.forwardedUser
	case w.needsToken:
	case web.IsLoopback(host):
		w.admitOwner()
	default:
		return cmdutil.Usagef("--http: the server would listen on %s, so it needs a way to authenticate other machines; add \"--%s FILE\" to require a token, or add \"--%s\" if a reverse proxy or firewall controls access; for named tokens only, add --%s", host, flagToken, flagGuarded, flagRequireToken)
	}
	return nil
}

// forwardedUser returns the user name that an authenticating reverse proxy put in the request
// headers. It always grants write access.
//
// A proxy may set one of the headers and pass on the others from the client. If the request can change
// something, a second name is therefore logged, so that a wrong name in the audit log can be traced.
func (w *Server) forwardedUser(r *http.Request) (name string, write bool) {
	for _, header := range []string{"X-Forwarded-User", "Remote-User", "X-Auth-Request-User", "Tailscale-User-Login"} {
		switch value := r.Header.Get(header); {
		case name == "":
			name = value
		case value != "" && value != name && r.Method != http.MethodGet:
			w.options.Logger.Warn("the request's headers name different users, so the recorded name may be forged; "+
				"make the proxy remove the user headers that it does not set, or trust only one with --"+flagUserHeader,
				slog.String("recorded", name), slog.String("header", header), slog.String("ignored", value))
		}
	}
	return name, true
}
