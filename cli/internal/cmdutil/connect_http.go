package cmdutil

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/web"
)

// EnvToken is the environment variable that holds the token for an https:// backend.
const EnvToken = "BELFRY_API_TOKEN"

// IsHTTP reports whether address is the URL of a belfry server's HTTP API.
func IsHTTP(address string) bool {
	scheme, _, found := strings.Cut(strings.ToLower(address), "://")
	return found && (scheme == "http" || scheme == "https")
}

// connectHTTP returns a client for the API at address. It sends no request.
func (env *Env) connectHTTP(address string) (_ client.Client, done func(), _ error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil {
		return nil, nil, Usagef("--backend: the URL is invalid or contains credentials; use https://HOST:PORT, and put the token in %s", EnvToken)
	}
	token, _ := env.LookupEnv(EnvToken)
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}}
	plain := u.Scheme == "http" && !web.IsLoopback(u.Host)
	for name, values := range u.Query() {
		var data []byte
		switch name {
		case "token_file":
			if data, err = env.ReadInput(values[0], 4096); err == nil {
				token = string(data)
			}
		case "ca_file":
			transport.TLSClientConfig.RootCAs = x509.NewCertPool()
			if data, err = env.ReadInput(values[0], 8<<20); err == nil && !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(data) {
				err = errors.New("the file contains no certificate in PEM format")
			}
		case "allow_plain":
			plain = plain && values[0] != "true"
		default:
			err = errors.New("unknown parameter; use token_file, ca_file or allow_plain")
		}
		if err != nil {
			return nil, nil, Usagef("--backend: %s: %w", name, err)
		}
	}
	switch token = strings.TrimSpace(token); {
	case strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return nil, nil, Usagef("the token has several lines or a control character; use only the secret that belfry token create has printed")
	case plain && token != "":
		return nil, nil, Usagef("--backend: http:// would send the token unencrypted; use https://, or add ?allow_plain=true on a trusted network")
	}
	u.RawQuery, u.Fragment = "", ""
	base := strings.TrimSuffix(u.String(), "/")
	return &rpc.Client{
		URL: base, Token: token,
		HTTP: &http.Client{Transport: traceTransport{transport}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
		Watch: func(ctx context.Context, wait func() error) error {
			_, err := watched(ctx, wait, func(_ context.Context, wait func() error) (struct{}, error) { return struct{}{}, wait() })
			return err
		},
		Unreachable: func(err error) error {
			if IsType[*tls.CertificateVerificationError](err) {
				return fmt.Errorf("%s: %w: %w; for a private certificate authority, add ?ca_file=FILE to the URL", base, core.ErrRefused, err)
			}
			return NewUnreachableError(base, err)
		},
	}, transport.CloseIdleConnections, nil
}
