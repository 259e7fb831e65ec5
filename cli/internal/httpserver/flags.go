package httpserver

import (
	"net"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// Names of the HTTP flags and their environment variables.
const (
	FlagHTTP       = "http"
	flagToken      = "http-token-file"
	flagHosts      = "http-hosts"
	flagReadToken  = "http-read-token-file"
	flagGuarded    = "http-guarded"
	flagJobMetrics = "http-job-metrics"

	flagRequireToken    = "http-require-token"
	flagUserHeader      = "http-user-header"
	flagGroupsHeader    = "http-groups-header"
	flagGroupsSeparator = "http-groups-separator"
	flagCert            = "http-cert-file"
	flagKey             = "http-key-file"

	envToken     = "BELFRY_HTTP_TOKEN"
	envReadToken = "BELFRY_HTTP_READ_TOKEN"
)

// Flags returns the --http flags. defaultAddress is the default for --http; an empty value disables
// the server by default.
func Flags(defaultAddress string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: FlagHTTP, Value: defaultAddress, Usage: "`ADDRESS` on which to serve the dashboard, HTTP API and metrics; \":8080\" listens on loopback only, and \"0.0.0.0:8080\" listens on all interfaces"},
		&cli.StringFlag{Name: flagToken, Usage: "`FILE` containing the bearer token for read-write access; alternatively, put the token itself in the environment variable " + envToken + " [$" + envToken + "]"},
		&cli.StringFlag{Name: flagReadToken, Usage: "`FILE` containing the bearer token for read-only access; alternatively, put the token itself in the environment variable " + envReadToken + " [$" + envReadToken + "]"},
		&cli.BoolFlag{Name: flagRequireToken, Usage: "require a token from every client, including the server's own account, even if there are only named tokens (see belfry token)"},
		&cli.StringFlag{Name: flagCert, Usage: "serve HTTPS with the certificate chain in this PEM `FILE`; the server reloads the file when it changes"},
		&cli.StringFlag{Name: flagKey, Usage: "PEM `FILE` containing the private key for --" + flagCert},
		&cli.BoolFlag{Name: "http-read-only", Usage: "reject all changes through the dashboard and the HTTP API"},
		&cli.BoolFlag{Name: flagGuarded, Usage: "do not require a token, because a reverse proxy or firewall controls access. The user name is read from headers such as X-Forwarded-User and Remote-User"},
		&cli.StringFlag{Name: flagUserHeader, Usage: "with --" + flagGuarded + ", read the user from the header `NAME`, and give the user only the access of the tokens that name the user or the user's groups"},
		&cli.StringFlag{Name: flagGroupsHeader, Usage: "with --" + flagUserHeader + ", read the user's groups from the header `NAME`"},
		&cli.StringFlag{Name: flagGroupsSeparator, Value: defaultSeparator, Usage: "`CHARACTER` between the groups in --" + flagGroupsHeader + "; authentik uses \"|\""},
		&cli.BoolFlag{Name: flagJobMetrics, Usage: "export per-job Prometheus metrics, such as the failure count and the time of the last success"},
		&cli.StringFlag{Name: flagHosts, Usage: "comma-separated `LIST` of host names to accept in the Host header, in addition to localhost. If the list is empty, the server checks the header only when it listens on a loopback address and --http-guarded is not set"},
	}
}

// SplitListen splits the value of --http into host and port. The host defaults to 127.0.0.1.
func SplitListen(address string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(address)
	if err != nil && !strings.Contains(address, ":") {
		host, port, err = "", address, nil
	}
	if err != nil {
		return "", "", cmdutil.Usagef("--http: %q is not an address; use a value such as :8080 or 0.0.0.0:8080", address)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	return host, port, nil
}
