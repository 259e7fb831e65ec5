package healthcmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/httpserver"
)

// New returns the "health" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "health",
		Usage: "check the health endpoint of a pod",
		Description: `Queries the pod or belfry serve process that listens on the --http address. Use it for health checks
in container images that have no curl.

The exit code is 0 if the process is healthy, 1 if it is unhealthy, and 3 if it does not respond.

  belfry health
  belfry health --http :9000 --ready`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: httpserver.FlagHTTP, Value: ":8080", Usage: "`ADDRESS` on which the pod serves HTTP"},
			&cli.BoolFlag{Name: "ready", Usage: "check readiness: the pod must be healthy and its backend must respond"},
			&cli.BoolFlag{Name: "allow-none", Usage: "exit 0 if nothing is listening on the address, for example because the pod runs without --http"},
			&cli.DurationFlag{Name: cmdutil.FlagWait, Value: 10 * time.Second, Usage: "maximum `DURATION` to wait for a response"},
		},
		Action: env.Action(runHealth),
	}
}

func runHealth(env *cmdutil.Env, c *cli.Context) error {
	host, port, err := httpserver.SplitListen(c.String(httpserver.FlagHTTP))
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1" // a wildcard listener also accepts loopback connections
	}
	path := "/healthz"
	if c.Bool("ready") {
		path = "/readyz"
	}
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	address := net.JoinHostPort(host, port)
	status, text, err := get(ctx, "http://"+address+path)
	if status == http.StatusBadRequest { // the response of an HTTPS server to plain HTTP
		status, text, err = get(ctx, "https://"+address+path)
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) && c.Bool("allow-none"):
		fmt.Fprintln(env.Stdout, "nothing is listening on "+address)
		return nil
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing is listening on %s (%w); set --http to the pod's HTTP address", address, err)
	case err != nil:
		return fmt.Errorf("%s does not respond: %w", address, err)
	case status != http.StatusOK:
		return fmt.Errorf("%s is unhealthy: %s", address, text) // exit code 1
	}
	fmt.Fprintln(env.Stdout, text)
	return nil
}

// get returns the status code and the first line of the response to a GET request.
func get(ctx context.Context, address string) (status int, text string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return 0, "", cmdutil.Usagef("--%s: %w; use an address such as :8080 or 127.0.0.1:8080", httpserver.FlagHTTP, err)
	}
	// Ignore the proxy settings, because a proxy would resolve a loopback address to its own
	// machine.
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // the request has no secret, and a certificate rarely names the loopback address
	}}
	resp, err := client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return 0, "", failed.Err // drop the URL, because the caller adds the address
	}
	if err != nil {
		return 0, "", fmt.Errorf("send the request: %w", err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1024))
	text, _, _ = strings.Cut(strings.TrimSpace(string(body)), "\n")
	if err != nil {
		return 0, "", fmt.Errorf("read the response: %w", err)
	}
	return resp.StatusCode, text, nil
}
