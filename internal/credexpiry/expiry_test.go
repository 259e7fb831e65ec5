package credexpiry

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"testing"
	"time"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func TestSoon(t *testing.T) {
	for lifetime, warning := range map[time.Duration]time.Duration{365 * day: 30 * day, 88 * day: 22 * day, day: 6 * time.Hour} {
		end := now.Add(warning)
		start := end.Add(-lifetime)
		if !Soon(start, end, now) || Soon(start, end, now.Add(-time.Second)) {
			t.Errorf("with a lifetime of %v, the warning does not start %v before the end", lifetime, warning)
		}
	}
}

// yearLong returns a certificate that is valid for a year and expires after the given time.
func yearLong(name string, left time.Duration) *x509.Certificate {
	end := now.Add(left)
	return &x509.Certificate{Raw: []byte(name), Subject: pkix.Name{CommonName: name}, NotBefore: end.Add(-365 * day), NotAfter: end}
}

func TestFindings(t *testing.T) {
	oldRoot := yearLong("old root", 3*day)
	newRoot := yearLong("new root", 300*day)
	good := yearLong("good", 100*day)

	var crossSigned Certificates
	crossSigned.AddServer("a", &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{good, oldRoot}, {good, newRoot}}})
	if found := crossSigned.Findings(now); len(found) > 0 {
		t.Errorf("a certificate with one lasting chain has the findings %v", found)
	}

	var c Certificates
	c.AddServer("a", &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{good, oldRoot}}})
	c.AddServer("b", &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{yearLong("b", time.Hour), oldRoot}}})
	c.AddServer("unverified", &tls.ConnectionState{PeerCertificates: []*x509.Certificate{yearLong("c", 0)}})
	c.AddServer("unreachable", &tls.ConnectionState{})
	var got []string
	for _, f := range c.Findings(now) {
		if f.Severe {
			f.Problem += "!"
		}
		got = append(got, f.Problem)
	}
	want := []string{
		`a CA certificate that signs the certificate of a ("old root") expires in 3 days, at 2030-01-04T00:00:00Z`,
		`the certificate of b ("b") expires in 1h0m0s, at 2030-01-01T01:00:00Z`,
		`the certificate of unverified ("c") expired at 2030-01-01T00:00:00Z!`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
