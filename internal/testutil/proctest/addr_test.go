package proctest_test

import (
	"net"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// Without a reservation, 600 random ports out of 20,000 would almost certainly contain a duplicate.
func TestQuietAddrReservesItsPort(t *testing.T) {
	seen := map[string]bool{}
	var addr string
	for range 600 {
		addr = proctest.QuietAddr(t)
		if seen[addr] {
			t.Fatalf("%s was returned twice", addr)
		}
		seen[addr] = true
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatalf("the reservation blocks a server: %v", err)
	}
	l.Close()
}
