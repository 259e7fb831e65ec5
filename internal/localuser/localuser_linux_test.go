package localuser

import (
	"errors"
	"net"
	"testing"
)

// connect returns both ends of a connection to a new listener.
func connect(t *testing.T, host string) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil && host == "::1" {
		t.Skip("IPv6 is disabled")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

func TestOwnConnection(t *testing.T) {
	if !Available() {
		t.Fatal("the kernel does not reveal the owners of sockets")
	}
	for _, host := range []string{"127.0.0.1", "127.0.0.2", "::1"} {
		t.Run(host, func(t *testing.T) {
			client, server := connect(t, host)
			if err := errors.Join(CheckServer(client), CheckClient(server)); err != nil {
				t.Error(err)
			}
		})
	}
}

// The kernel reports a closed socket as root's, although its request can still be read.
func TestClosedClientHasNoOwner(t *testing.T) {
	client, server := connect(t, "127.0.0.1")
	client.Close()
	if err := CheckClient(server); !errors.Is(err, ErrNoSocket) {
		t.Errorf("got %v", err)
	}
}

func TestListenerIsNotMistakenForAClient(t *testing.T) {
	client, _ := connect(t, "127.0.0.1")
	listener := addrPort(client.RemoteAddr())
	if uid, err := connectionOwner(listener, listener); !errors.Is(err, ErrNoSocket) {
		t.Errorf("got %d, %v", uid, err)
	}
}
