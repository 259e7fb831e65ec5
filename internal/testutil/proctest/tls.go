package proctest

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// An Authority is a certificate authority for one test.
type Authority struct {
	File string // path of the CA certificate in PEM format

	t    testing.TB
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// A Certificate holds the paths of a PEM certificate and its private key.
type Certificate struct{ Cert, Key string }

// NewAuthority creates a certificate authority whose files are removed when the test ends.
func NewAuthority(t testing.TB) *Authority {
	t.Helper()
	a := &Authority{t: t, dir: t.TempDir()}
	a.key = a.newKey()
	a.cert = &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority of " + a.dir},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, a.cert, a.cert, &a.key.PublicKey, a.key)
	if err != nil {
		t.Fatalf("sign authority: %v", err)
	}
	a.File = a.write("ca.pem", "CERTIFICATE", der)
	return a
}

// Sign issues a server and client certificate for a DNS name or an IP address. The certificate
// expires at until, which may be in the past.
func (a *Authority) Sign(name string, until time.Time) Certificate {
	a.t.Helper()
	key := a.newKey()
	cert := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: until.Add(-48 * time.Hour), NotAfter: until,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if ip := net.ParseIP(name); ip != nil {
		cert.IPAddresses = []net.IP{ip}
	} else {
		cert.DNSNames = []string{name}
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, a.cert, &key.PublicKey, a.key)
	if err != nil {
		a.t.Fatalf("sign certificate of %s: %v", name, err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatalf("encode key: %v", err)
	}
	base := cert.SerialNumber.String()
	return Certificate{
		Cert: a.write(base+".pem", "CERTIFICATE", der),
		Key:  a.write(base+".key", "PRIVATE KEY", keyDER),
	}
}

func (a *Authority) newKey() *ecdsa.PrivateKey {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatalf("make key: %v", err)
	}
	return key
}

func (a *Authority) write(name, kind string, der []byte) string {
	a.t.Helper()
	name = filepath.Join(a.dir, name)
	if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		a.t.Fatalf("write %s: %v", name, err)
	}
	return name
}

// StartTLSRedis starts a server that accepts TLS connections at the returned address and plain
// connections at its Addr. The server presents c and requires client certificates signed by a. The
// args are the same as for [StartRedis].
//
// If redis-server was built without TLS, the test is skipped, or fails if BELFRY_REQUIRE lists
// redis.
func StartTLSRedis(t testing.TB, a *Authority, c Certificate, args ...string) (r *Redis, addr string) {
	t.Helper()
	requireTLS(t)
	addr = QuietAddr(t)
	_, port := splitAddr(t, addr)
	return StartRedis(t, append([]string{
		"--tls-port", port, "--tls-cert-file", c.Cert, "--tls-key-file", c.Key, "--tls-ca-cert-file", a.File,
	}, args...)...), addr
}

// requireTLS skips or fails the test if redis-server does not support TLS. It starts the server
// with a TLS port but no certificate. The server always exits immediately, and its error message
// shows whether TLS support or only the certificate is missing.
func requireTLS(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, Find(t, "redis", "redis-server"), "--port", "0", "--tls-port", "1", "--save", "")
	cmd.Dir = t.TempDir()
	out, _ := cmd.CombinedOutput()
	if strings.Contains(string(out), "Bad directive") || strings.Contains(string(out), "Failed finding TLS support") {
		Missing(t, "redis", "redis-server was built without TLS")
	}
}
