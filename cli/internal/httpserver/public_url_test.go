package httpserver

import (
	"net"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/web"
)

// A fakeListener has an address but no socket.
type fakeListener struct {
	net.Listener

	ip string
}

func (l fakeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(l.ip), Port: 8080} }

func TestPublicURL(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		ip, hosts, want string
		guarded         bool
		cert            *certificate
	}{
		{ip: "0.0.0.0", want: "http://db-7:8080/"},
		{ip: "::", cert: new(certificate), want: "https://db-7:8080/"},
		{ip: "2001:db8::1", want: "http://[2001:db8::1]:8080/"},
		{ip: "0.0.0.0", hosts: "jobs.example db-7.example:8080", want: "http://db-7.example:8080/"},
		{ip: "0.0.0.0", hosts: "jobs.example db-70.example"},
		{ip: "0.0.0.0", guarded: true},
		{ip: "127.0.0.1", hosts: "db-7"},
	} {
		s := &Server{host: c.ip, listener: fakeListener{ip: c.ip}, cert: c.cert, options: web.Options{Hosts: strings.Fields(c.hosts)}, needsToken: !c.guarded}
		if got := s.PublicURL("db-7"); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
