package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func loggerOf(log *syncbuf.Buffer) *slog.Logger { return slog.New(slog.NewTextHandler(log, nil)) }

func discardLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }

// limitedContext returns a context for calls that are not expected to time out.
func limitedContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	t.Cleanup(cancel)
	return ctx
}

// cachedSecurity caches the Security for testSecret. Deriving the key takes about a second with the
// race detector.
var cachedSecurity = sync.OnceValues(func() (Security, error) { return secretSecurity(testSecret) })

func securityOf(t *testing.T, s SecurityConfig) Security {
	t.Helper()
	if s.Secret == testSecret {
		sec, err := cachedSecurity()
		if err != nil {
			t.Fatal(err)
		}
		return sec
	}
	s.Logger = discardLogger()
	sec, err := s.Load()
	if err != nil {
		t.Fatal(err)
	}
	return sec
}

func withFiles(ca *proctest.Authority, c proctest.Certificate, name string) SecurityConfig {
	return SecurityConfig{TLSCA: ca.File, TLSCert: c.Cert, TLSKey: c.Key, TLSName: name}
}

func tomorrow() time.Time { return time.Now().Add(24 * time.Hour) }

// startMux starts a mux on loopback and closes it when the test ends.
func startMux(t *testing.T, s Security, log *slog.Logger) (m *Mux, addr string) {
	t.Helper()
	l, err := TCP{}.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m = NewMux(l, s, log)
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m, l.Addr().String()
}

// serveOK serves HTTP on m. Each response contains the request path.
func serveOK(t *testing.T, m *Mux) {
	t.Helper()
	var wg sync.WaitGroup
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { WriteJSON(w, "ok "+r.URL.Path) })}
	wg.Go(func() { srv.Serve(m.HTTPListener()) })
	t.Cleanup(func() {
		srv.Close()
		wg.Wait()
	})
}

// getOK sends a request to a serveOK server and checks the response.
func getOK(t *testing.T, s Security, addr string) error {
	t.Helper()
	c := NewClient(TCP{}, s)
	defer c.Close()
	var reply string
	err := c.GetJSON(limitedContext(t), addr, "/x", &reply)
	if err == nil && reply != "ok /x" {
		err = fmt.Errorf("answered %q", reply)
	}
	return err
}

// TestTLSCombinations checks which client and server credentials are compatible, over HTTP and
// Raft, and checks the errors for the others.
func TestTLSCombinations(t *testing.T) {
	ca, stranger := proctest.NewAuthority(t), proctest.NewAuthority(t)
	server := ca.Sign("127.0.0.1", tomorrow())
	plain := Security{}
	secret, other := securityOf(t, SecurityConfig{Secret: testSecret}), securityOf(t, SecurityConfig{Secret: testSecret + "x"})
	same, err := secretSecurity(testSecret)
	if err != nil {
		t.Fatal(err)
	}
	files := securityOf(t, withFiles(ca, server, ""))
	for _, tc := range []struct {
		name           string
		server, client Security
		want           []string // substrings of the client's error; empty if the connection must succeed
		notSent        bool     // the HTTP error must be ErrNotSent
		log            string   // substring of the server's log
	}{
		{name: "plain", server: plain, client: plain},
		{name: "same secret", server: secret, client: same},
		{name: "other secret", server: secret, client: other, want: []string{"a different secret", "must use the same secret"}, notSent: true, log: "bad certificate"},
		// This client sends plaintext HTTP and gets an HTTP error response.
		{name: "no secret", server: secret, client: plain, want: []string{"secret"}, log: "TLS"},
		{name: "secret at a plain one", server: plain, client: secret, want: []string{"access denied", "peer has no secret"}, notSent: true, log: "this member has no secret or certificates"},
		{name: "certificates", server: files, client: securityOf(t, withFiles(ca, ca.Sign("pod", tomorrow()), ""))},
		{
			name: "name given", server: securityOf(t, withFiles(ca, ca.Sign("belfry.example", tomorrow()), "")),
			client: securityOf(t, withFiles(ca, server, "belfry.example")),
		},
		{
			name: "wrong name", server: securityOf(t, withFiles(ca, ca.Sign("belfry.example", tomorrow()), "")), client: files,
			want: []string{"tls_server_name="}, notSent: true, log: "bad certificate",
		},
		{
			name: "server of another authority", server: securityOf(t, withFiles(ca, stranger.Sign("127.0.0.1", tomorrow()), "")), client: files,
			want: []string{"unknown authority", "tls_ca="}, notSent: true, log: "bad certificate",
		},
		{
			name: "client of another authority", server: files, client: securityOf(t, withFiles(ca, stranger.Sign("pod", tomorrow()), "")),
			want: []string{"unknown certificate authority", "tls_ca"}, notSent: true, log: "unknown authority",
		},
		{
			name: "expired server", server: securityOf(t, withFiles(ca, ca.Sign("127.0.0.1", time.Now().Add(-time.Hour)), "")), client: files,
			want: []string{"expired", "renew"}, notSent: true, log: "certificate",
		},
		{
			name: "expired client", server: files, client: securityOf(t, withFiles(ca, ca.Sign("pod", time.Now().Add(-time.Hour)), "")),
			want: []string{"expired", "valid"}, notSent: true, log: "expired",
		},
		{name: "secret at certificates", server: files, client: secret, want: []string{"a different secret"}, notSent: true, log: "bad certificate"},
		{name: "certificates at a secret", server: secret, client: files, want: []string{"certificate"}, notSent: true, log: "certificate"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var log syncbuf.Buffer
			m, addr := startMux(t, tc.server, loggerOf(&log))
			serveOK(t, m)
			there := NewStreamLayer(m, TCP{}, tc.server, func() membership.Identity { return membership.Identity{ID: "there", Cluster: "c"} }, addr, loggerOf(&log))
			defer there.Close()
			httpErr := getOK(t, tc.client, addr)
			raftErr := dialOnly(t, tc.client, addr)
			for kind, err := range map[string]error{"http": httpErr, "raft": raftErr} {
				if len(tc.want) == 0 && err != nil {
					t.Errorf("%s: %v", kind, err)
				}
				for _, want := range tc.want {
					if err == nil || !strings.Contains(err.Error(), want) {
						t.Errorf("%s: %v does not say %q", kind, err, want)
					}
				}
				if errors.Is(err, core.ErrRefused) != (len(tc.want) > 0) {
					t.Errorf("%s: %v, refused %t", kind, err, len(tc.want) > 0)
				}
			}
			if e, ok := errors.AsType[*ResponseError](httpErr); len(tc.want) > 0 && !tc.notSent && (!ok || e.Code != "refused") {
				t.Errorf("http: %v is no refusal in words", httpErr)
			}
			if errors.Is(httpErr, ErrNotSent) != tc.notSent {
				t.Errorf("http: %v, not sent %t", httpErr, tc.notSent)
			}
			waitfor.Condition(t, "the server logs the reason", func() bool { return strings.Contains(log.String(), tc.log) })
			if len(tc.want) == 0 && log.String() != "" {
				t.Errorf("logged %s", log.String())
			}
		})
	}
}

// dialOnly opens a Raft stream from a temporary member to the member "there".
func dialOnly(t *testing.T, s Security, addr string) error {
	t.Helper()
	m, own := startMux(t, s, discardLogger())
	here := NewStreamLayer(m, TCP{}, s, func() membership.Identity { return membership.Identity{ID: "here", Cluster: "c"} }, own, discardLogger())
	defer here.Close()
	c, err := here.Dial(membership.JoinAddr("there", addr), waitfor.Limit)
	if err == nil {
		c.Close()
	}
	return err
}

// TLS 1.2 is refused even with a valid certificate.
func TestSecurityVersion(t *testing.T) {
	s := securityOf(t, SecurityConfig{Secret: testSecret})
	_, addr := startMux(t, s, discardLogger())
	old := s.keys.clientConfig()
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	if _, err := tls.Dial("tcp", addr, old); err == nil || !strings.Contains(err.Error(), "version") {
		t.Errorf("TLS 1.2: %v", err)
	}
}

// A client without a certificate is refused, both with a secret and with certificate files.
func TestSecurityNoCertificate(t *testing.T) {
	ca := proctest.NewAuthority(t)
	for name, s := range map[string]SecurityConfig{"secret": {Secret: testSecret}, "files": withFiles(ca, ca.Sign("127.0.0.1", tomorrow()), "")} {
		_, addr := startMux(t, securityOf(t, s), discardLogger())
		c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		c.SetDeadline(time.Now().Add(waitfor.Limit))
		if _, err := io.ReadAll(c); err == nil || !strings.Contains(err.Error(), "certificate required") {
			t.Errorf("%s: %v", name, err)
		}
		c.Close()
	}
}

// Certificates and the authority can be replaced while a member is running. Files that are
// temporarily invalid do not interrupt it.
func TestSecurityRenewal(t *testing.T) {
	ca, next := proctest.NewAuthority(t), proctest.NewAuthority(t)
	dir := t.TempDir()
	put := func(name, from string) string {
		b, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	expired := ca.Sign("127.0.0.1", time.Now().Add(-time.Hour))
	var log syncbuf.Buffer
	settings := SecurityConfig{TLSCA: put("ca", ca.File), TLSCert: put("cert", expired.Cert), TLSKey: put("key", expired.Key), Logger: loggerOf(&log)}
	server, err := settings.Load()
	if err != nil {
		t.Fatal(err)
	}
	m, addr := startMux(t, server, discardLogger())
	serveOK(t, m)
	old := securityOf(t, withFiles(ca, ca.Sign("pod", tomorrow()), ""))
	if err := getOK(t, old, addr); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Fatalf("expired: %v", err)
	}
	renewed := ca.Sign("127.0.0.1", tomorrow())
	put("cert", renewed.Cert)
	put("key", renewed.Key)
	if err := getOK(t, old, addr); err != nil {
		t.Fatalf("renewed: %v", err)
	}
	for _, name := range []string{"ca", "cert"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("rubbish"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := getOK(t, old, addr); err != nil || !strings.Contains(log.String(), "tls_cert, tls_key") || !strings.Contains(log.String(), "tls_ca") {
		t.Fatalf("broken files: %v, %s", err, log.String())
	}
	replaced := next.Sign("127.0.0.1", tomorrow())
	put("ca", next.File)
	put("cert", replaced.Cert)
	put("key", replaced.Key)
	if err := getOK(t, securityOf(t, withFiles(next, next.Sign("pod", tomorrow()), "")), addr); err != nil {
		t.Fatalf("next authority: %v", err)
	}
	if err := getOK(t, securityOf(t, withFiles(next, ca.Sign("pod", tomorrow()), "")), addr); !errors.Is(err, core.ErrRefused) {
		t.Fatalf("certificate of the old authority: %v", err)
	}
}

func TestSecurityFilesRefused(t *testing.T) {
	ca := proctest.NewAuthority(t)
	c, other := ca.Sign("a", tomorrow()), ca.Sign("b", tomorrow())
	for field, s := range map[string]SecurityConfig{
		"tls_ca":            {TLSCA: c.Key, TLSCert: c.Cert, TLSKey: c.Key},
		"tls_cert, tls_key": {TLSCA: ca.File, TLSCert: c.Cert, TLSKey: other.Key},
	} {
		_, err := s.Load()
		if f, ok := errors.AsType[*core.FieldError](err); !ok || f.Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
	missing := SecurityConfig{TLSCA: filepath.Join(t.TempDir(), "none"), TLSCert: c.Cert, TLSKey: c.Key}
	if _, err := missing.Load(); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "none") {
		t.Errorf("missing: %v", err)
	}
}

// Close does not wait for a peer that is not reading, unlike tls.Conn.Close.
func TestTLSCloseDoesNotBlock(t *testing.T) {
	s := securityOf(t, SecurityConfig{Secret: testSecret})
	bubble.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		accepted := make(chan net.Conn, 1)
		go func() {
			c, err := s.accept(far)
			if err != nil {
				t.Error(err)
			}
			accepted <- c
		}()
		c, err := s.dial(t.Context(), oneConn{near}, "x")
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		c.Close() // the pipe is unbuffered, so close_notify would block
		if d := time.Since(began); d != 0 {
			t.Errorf("closing took %v", d)
		}
		(<-accepted).Close()
	})
}

// oneConn is a network with one connection.
type oneConn struct{ net.Conn }

func (oneConn) Listen(string) (net.Listener, error) { return nil, errors.ErrUnsupported }

func (n oneConn) Dial(context.Context, string) (net.Conn, error) { return n.Conn, nil }
