package etcd

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestTLS opens a store with a correct TLS configuration and with several incorrect ones.
func TestTLS(t *testing.T) {
	t.Parallel()
	a, other := proctest.NewAuthority(t), proctest.NewAuthority(t)
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Authority: a, ClientCerts: true})
	own, wrong := a.Sign("pod", time.Now().Add(time.Hour)), other.Sign("pod", time.Now().Add(time.Hour))
	certificate := func(c proctest.Certificate) string { return "&tls_cert=" + c.Cert + "&tls_key=" + c.Key }
	good := e.URL("tls_ca=" + a.File + certificate(own))
	if err := put(t.Context(), open(t, good), "k", "v"); err != nil {
		t.Error(err)
	}
	if err := put(t.Context(), open(t, e.URL("skip_verify=true"+certificate(own))), "k", "v"); err != nil {
		t.Error(err)
	}
	for url, want := range map[string]string{
		e.URL(""): "tls_ca=",
		e.URL("tls_ca=" + other.File + certificate(own)): "tls_ca=",
		good + "&tls_server_name=example.org":            "tls_server_name=",
	} {
		if err := refusedAt(t, url); !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", url, err, want)
		}
	}
	for url, want := range map[string]string{ // the server may close the connection before the client reads the TLS alert
		e.URL("tls_ca=" + a.File):                            "tls_cert=",
		e.URL("tls_ca=" + a.File + certificate(wrong)):       "tls_cert=",
		strings.Replace(e.URL(""), "etcds://", "etcd://", 1): "etcds://",
	} {
		if _, err := tryOpen(t.Context(), url); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", url, err, want)
		}
	}
}

// refusedAt opens a store that must fail with ErrRefused, and returns the error.
func refusedAt(t *testing.T, url string) error {
	t.Helper()
	s, err := tryOpen(t.Context(), url)
	if err == nil {
		_ = s.Close()
		t.Fatalf("%s: no error", url)
	}
	if !errors.Is(err, core.ErrRefused) {
		t.Errorf("%s: %v, want refused", url, err)
	}
	return err
}

// TestServerCertificates presents invalid server certificates to the client.
func TestServerCertificates(t *testing.T) {
	t.Parallel()
	a := proctest.NewAuthority(t)
	late := a.Sign("127.0.0.1", time.Now().Add(-time.Minute))
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Authority: a, Certificate: late})
	if err := refusedAt(t, e.URL("tls_ca="+a.File)); !strings.Contains(err.Error(), "renew the server's certificate") {
		t.Errorf("expired: %v", err)
	}
	named := a.Sign("etcd.internal", time.Now().Add(time.Hour))
	e = etcdtest.Start(t, etcdtest.Options{NoFsync: true, Authority: a, Certificate: named})
	if err := refusedAt(t, e.URL("tls_ca="+a.File)); !strings.Contains(err.Error(), "tls_server_name=") {
		t.Errorf("another name: %v", err)
	}
	if err := put(t.Context(), open(t, e.URL("tls_server_name=etcd.internal&tls_ca="+a.File)), "k", "v"); err != nil {
		t.Error(err)
	}
}

// TestCertificateIsUser authenticates as the user named in the client certificate.
func TestCertificateIsUser(t *testing.T) {
	t.Parallel()
	a := proctest.NewAuthority(t)
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Authority: a, ClientCerts: true})
	e.Users("secret", pod())
	own := a.Sign("pod", time.Now().Add(time.Hour))
	url := e.URL("tls_ca=" + a.File + "&tls_cert=" + own.Cert + "&tls_key=" + own.Key)
	s := open(t, url)
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Error(err)
	}
	if _, err := e.Client(t).RoleAdd(t.Context(), "other"); err != nil { // changes the auth revision
		t.Fatal(err)
	}
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Error(err)
	}
	if err := refusedAt(t, url+"&prefix=other"); !strings.Contains(err.Error(), "the user in the certificate needs access") {
		t.Errorf("another prefix: %v", err)
	}
}

// TestSilentServer opens an endpoint that accepts connections and never responds.
func TestSilentServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close() //nolint:errcheck // no calls are in progress
	// If the timeout expires during the TCP handshake, Open reports the dial error instead.
	withGrowingTimeout(t, "Open reports the timeout", func(timeout time.Duration) error {
		s, err := tryOpen(t.Context(), "etcd://"+silent.Addr().String()+"?timeout="+timeout.String())
		if err == nil {
			_ = s.Close()
			t.Fatal("a store was opened on a silent server")
		}
		if !strings.Contains(err.Error(), "could not connect within "+timeout.String()) {
			return err
		}
		return nil
	})
}

// TestNoEtcd opens endpoints that are not a usable etcd server.
func TestNoEtcd(t *testing.T) { //nolint:tparallel // the subtests run in order
	t.Parallel()
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	etcd := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	closed := proctest.StartProxy(t, proctest.QuietAddr(t)) // nothing listens at the proxy's target
	for name, tc := range map[string]struct{ url, want string }{
		"web":      {"etcd://" + web.Listener.Addr().String(), "the server either requires TLS or is not etcd"},
		"plain":    {"etcds://" + etcd.Members[0].Addr, `use "etcd://"`},
		"closed":   {"etcd://" + closed.Addr, "use etcds://"},
		"nobody":   {"etcd://" + proctest.QuietAddr(t), "connection refused"},
		"no name":  {"etcd://nowhere..invalid", "no such host"}, // the empty label prevents a DNS query
		"fake 3.4": {"etcd://" + startFake(t, "3.4.34").addr, "etcd 3.4.34 is too old; upgrade it to 3.5"},
		"fake 2":   {"etcd://" + startFake(t, "2.3.8").addr, "too old"},
		"fake":     {"etcd://" + startFake(t, "unknown").addr, "may not be etcd"},
		"no limit": {"etcd://" + etcd.Members[0].Addr + "?max_txn_ops=129", "--max-txn-ops=129"},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := tryOpen(t.Context(), tc.url)
			if err == nil {
				_ = s.Close()
				t.Fatal("no error")
			}
			if !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%v, want %q", err, tc.want)
			}
		})
	}
	for _, version := range []string{"3.5.0", "3.6.0-rc.1", "3.10.1", "4.0.0"} {
		open(t, "etcd://"+startFake(t, version).addr)
	}
}
