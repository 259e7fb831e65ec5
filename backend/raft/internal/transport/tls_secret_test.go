package transport

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// fixedSecurity always presents one key, and ignores ALPN.
func fixedSecurity(presented, trusted *secretKey) Security {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{presented.certificate}, ClientAuth: tls.RequireAnyClientCert,
		InsecureSkipVerify: true,
		VerifyConnection:   keyring{trusted}.serverConfig().VerifyConnection,
	}
	return Security{server: c, client: c}
}

func TestSidesNeedACommonSecret(t *testing.T) {
	a := securityOf(t, SecurityConfig{Secret: testSecret}).keys[0]
	both := securityOf(t, SecurityConfig{Secret: testSecret + "b", SecondSecret: testSecret + "c"})
	b, c := both.keys[0], both.keys[1]
	sides := map[string]Security{
		"A": keyring{a}.security(), "B": keyring{b}.security(), "C": keyring{c}.security(),
		"AB": keyring{a, b}.security(), "BC": both, "CB": keyring{c, b}.security(),
	}
	for serverHas, server := range sides {
		m, addr := startMux(t, server, discardLogger())
		serveOK(t, m)
		for clientHas, client := range sides {
			want := core.ErrRefused
			if strings.ContainsAny(serverHas, clientHas) {
				want = nil
			}
			if err := getOK(t, client, addr); !errors.Is(err, want) {
				t.Errorf("a client with %s and a server with %s: got %v, want %v", clientHas, serverHas, err, want)
			}
		}
	}

	m, addr := startMux(t, both, discardLogger())
	serveOK(t, m)
	stranger := fixedSecurity(a, c)
	stranger.client.NextProtos = []string{c.name}
	if getOK(t, stranger, addr) == nil {
		t.Error("the server accepted a client that named a key without having it")
	}
}
