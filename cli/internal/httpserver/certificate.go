package httpserver

import (
	"crypto/tls"
	"log/slog"
	"sync"
	"time"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// reloadInterval is the minimum time between two reads of the certificate files.
const reloadInterval = time.Second

// A certificate is a key pair that follows its files.
type certificate struct {
	certFile, keyFile string

	mu      sync.Mutex
	current *tls.Certificate
	read    time.Time
	failure string // the last error that was logged
}

// loadCertificate returns nil if both file names are empty.
func loadCertificate(certFile, keyFile string) (*certificate, error) {
	if certFile == "" && keyFile == "" {
		return nil, nil //nolint:nilnil // HTTPS is optional
	}
	if certFile == "" || keyFile == "" {
		return nil, cmdutil.Usagef("HTTPS needs both --%s and --%s; add the missing flag", flagCert, flagKey)
	}
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, &FileError{cmdutil.Usagef("--%s, --%s: %w; use a certificate and its private key in PEM format", flagCert, flagKey, err)}
	}
	return &certificate{certFile: certFile, keyFile: keyFile, current: &pair, read: time.Now()}, nil
}

func (c *certificate) config(log *slog.Logger) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.get(log), nil }}
}

// get returns the latest valid pair. The two files do not match while a renewal is replacing them.
func (c *certificate) get(log *slog.Logger) *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) < reloadInterval {
		return c.current
	}
	c.read = time.Now()
	switch pair, err := tls.LoadX509KeyPair(c.certFile, c.keyFile); {
	case err == nil:
		c.current, c.failure = &pair, ""
	case err.Error() != c.failure:
		c.failure = err.Error()
		log.Warn("cannot reload the HTTPS certificate; the server keeps the previous one", slog.Any("error", err))
	}
	return c.current
}
