package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"

	"github.com/belfry-io/belfry/core"
)

// A Security holds the mutual TLS configuration, in which both sides must present a certificate.
// The zero value means plain TCP without any check, which is only for networks within a process.
type Security struct {
	server *tls.Config
	client *tls.Config // nil if keys is set, which configures each connection
	files  *tlsFiles   // nil unless certificate files are used
	keys   keyring     // nil unless secrets are used

	ownerOnly bool // see OwnerOnly
}

// SecurityConfig selects how connections are secured: with a shared secret, with certificate files, or not at all.
type SecurityConfig struct {
	Secret       string       // shared secret from which the TLS key is derived
	SecondSecret string       // another secret that peers may use, during a rotation
	TLSCA        string       // PEM file with the certificate authorities
	TLSCert      string       // PEM file with this side's certificate
	TLSKey       string       // PEM file with this side's private key
	TLSName      string       // name required in the peer's certificate; empty means the dialed host
	Logger       *slog.Logger // nil means [slog.Default]
}

// Load derives the key from the secret, or reads the certificate files. It returns plain TCP if s has neither.
func (s *SecurityConfig) Load() (Security, error) {
	switch {
	case s.Secret != "" && s.SecondSecret != "":
		return secretSecurity(s.Secret, s.SecondSecret)
	case s.Secret != "":
		return secretSecurity(s.Secret)
	case s.TLSCA != "":
		return fileSecurity(s)
	}
	return Security{}, nil
}

// accept performs the server side of the TLS handshake, if TLS is configured. The caller must set a
// deadline, and must close the connection on error.
func (s Security) accept(raw net.Conn) (net.Conn, error) {
	if s.server == nil {
		return raw, nil
	}
	c := tls.Server(raw, s.server)
	if err := c.Handshake(); err != nil { //nolint:noctx // bounded by the caller's deadline, and interrupted by closing the connection
		return nil, err
	}
	return &tlsConn{c, raw}, nil
}

// dial connects to addr and performs the TLS handshake, if TLS is configured. Errors that a retry
// cannot fix match [core.ErrRefused] and include a remedy.
func (s Security) dial(ctx context.Context, n Network, addr string) (net.Conn, error) {
	raw, err := n.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	if s.ownerOnly {
		if err := checkServerOwner(raw); err != nil {
			_ = raw.Close()
			return nil, err
		}
	}
	if s.client == nil && s.keys == nil {
		return raw, nil
	}
	config, err := s.clientFor(addr)
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	c := tls.Client(raw, config)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, explainHandshakeError(addr, err)
	}
	return &tlsConn{c, raw}, nil
}

func (s Security) clientFor(addr string) (*tls.Config, error) {
	if s.keys != nil {
		return s.keys.clientConfig(), nil
	}
	if s.files == nil {
		return s.client, nil
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, fmt.Errorf("dial %q: %w", addr, err)
	}
	c := s.client.Clone()
	c.ServerName = cmp.Or(c.ServerName, host)
	c.RootCAs, err = s.files.loadCAs()
	return c, err
}

// explainHandshakeError adds the likely remedy to an error from a client handshake.
func explainHandshakeError(addr string, err error) error {
	var (
		hint    string
		unknown x509.UnknownAuthorityError
		name    x509.HostnameError
		invalid x509.CertificateInvalidError
	)
	switch {
	case errors.Is(err, errWrongSecret):
		hint = "all members and clients must use the same secret; during a rotation, give the members the other one in second_secret_file"
	case errors.As(err, &unknown):
		hint = "set tls_ca= to the authority that signs the members' certificates"
	case errors.As(err, &name):
		hint = "set tls_server_name= to the name in the members' certificates"
	case errors.As(err, &invalid):
		hint = "renew the certificate of that member"
	case refusedByAlert(err):
		return alertError(addr, err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		// This is not ErrRefused, because the peer may simply have stopped at that moment.
		return fmt.Errorf("%s closed the connection during the TLS handshake: %w; check that the server is a belfry member that has a secret or TLS certificates", addr, err)
	default:
		return fmt.Errorf("the TLS handshake with %s failed: %w", addr, err)
	}
	return fmt.Errorf("%s: %w: %w; %s", addr, core.ErrRefused, err, hint)
}

// refusedByAlert reports whether the peer sent a TLS alert that rejects this side's certificate or
// TLS itself. The peer does so before it reads any application data. The alert is matched by its
// text, because crypto/tls exports no type for received alerts.
func refusedByAlert(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	if !ok || e.Op != "remote error" {
		return false
	}
	text := e.Err.Error()
	return strings.Contains(text, "certificate") || strings.Contains(text, "access denied")
}

func alertError(addr string, err error) error {
	hint := "check that both sides use the same secret or tls_ca and that the certificate is valid; the peer's log has the details"
	if strings.Contains(err.Error(), "access denied") {
		hint = "the peer has no secret or certificates, but this side does"
	}
	return fmt.Errorf("%s: %w: %w; %s", addr, core.ErrRefused, err, hint)
}

// A tlsConn is a TLS connection that closes without sending close_notify. Sending it can block for
// five seconds if the peer is not reading. The alert is unnecessary, because all messages on these
// connections carry their own length.
type tlsConn struct {
	*tls.Conn

	raw net.Conn
}

func (c *tlsConn) Close() error { return c.raw.Close() }
