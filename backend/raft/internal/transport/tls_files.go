package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// fileSecurity returns a Security that uses the certificate files in s.
func fileSecurity(s *SecurityConfig) (Security, error) {
	f := &tlsFiles{ca: s.TLSCA, cert: s.TLSCert, key: s.TLSKey, log: cmp.Or(s.Logger, slog.Default())}
	if _, err := f.loadCAs(); err != nil {
		return Security{}, err
	}
	if _, err := f.loadKeyPair(); err != nil {
		return Security{}, err
	}
	server := &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAndVerifyClientCert, SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return f.loadKeyPair() },
	}
	server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		pool, err := f.loadCAs()
		if err != nil {
			return nil, err
		}
		c := server.Clone()
		c.ClientCAs = pool
		return c, nil
	}
	client := &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: s.TLSName,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return f.loadKeyPair() },
	}
	return Security{server: server, client: client, files: f}, nil
}

// tlsFiles reloads the certificate files on every handshake, so that renewing them needs no
// restart. If a file cannot be loaded, for example while it is being replaced, the previous content
// is used.
type tlsFiles struct {
	ca, cert, key string
	log           *slog.Logger

	mu       sync.Mutex
	lastPool *x509.CertPool
	lastPair *tls.Certificate
}

func (f *tlsFiles) loadCAs() (*x509.CertPool, error) {
	pem, err := textfile.PEM(f.ca)
	pool := x509.NewCertPool()
	if err == nil && !pool.AppendCertsFromPEM(pem) {
		err = fmt.Errorf("no certificate found in %s", f.ca)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		return f.lastPool, f.fallBack("tls_ca", f.lastPool != nil, err)
	}
	f.lastPool = pool
	return pool, nil
}

func (f *tlsFiles) loadKeyPair() (*tls.Certificate, error) {
	pair, err := textfile.KeyPair(f.cert, f.key)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		return f.lastPair, f.fallBack("tls_cert, tls_key", f.lastPair != nil, err)
	}
	f.lastPair = &pair
	return &pair, nil
}

// fallBack handles a failure to load TLS files. If an older version is available, it logs a warning
// and returns nil. Otherwise it returns an error.
func (f *tlsFiles) fallBack(names string, older bool, err error) error { //nolint:revive // older is state, not a mode
	if !older {
		return &core.FieldError{Field: names, Problem: err.Error(), Remedy: "check that the TLS files are readable and in PEM format"}
	}
	f.log.Warn("could not read the TLS files; using the previously loaded ones", slog.String("parameters", names), slog.String("error", err.Error()))
	return nil
}
