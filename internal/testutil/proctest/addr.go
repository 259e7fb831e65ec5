package proctest

import (
	"net"
	"testing"

	"github.com/belfry-io/belfry/internal/base/localport"
)

// QuietAddr reserves a loopback TCP address until the test ends. The address refuses connections
// until the test starts a server there, and it stays reserved while that server is down.
func QuietAddr(t testing.TB) string {
	t.Helper()
	reservation, err := localport.Reserve(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reservation.Release)
	return reservation.Addrs[0]
}

func splitAddr(t testing.TB, addr string) (host, port string) {
	t.Helper()
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	return host, port
}
