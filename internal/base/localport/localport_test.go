package localport

import (
	"net"
	"testing"
)

func reserve(t *testing.T, n int) *Reservation {
	t.Helper()
	r, err := Reserve(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Release)
	if len(r.Addrs) != n {
		t.Fatalf("got %d addresses, want %d", len(r.Addrs), n)
	}
	return r
}

// Without a reservation, 600 random ports out of 20,000 would almost certainly contain a duplicate.
func TestAddressesAreDistinct(t *testing.T) {
	seen := map[string]bool{}
	for range 300 {
		for _, addr := range reserve(t, 2).Addrs {
			if seen[addr] {
				t.Fatalf("%s was returned twice", addr)
			}
			seen[addr] = true
		}
	}
}

func TestServerCanListenOnReservedAddress(t *testing.T) {
	listener, err := net.Listen("tcp", reserve(t, 1).Addrs[0])
	if err != nil {
		t.Fatalf("the reservation blocks a server: %v", err)
	}
	listener.Close()
}

func TestAddressOfServerIsNotReserved(t *testing.T) {
	r := reserve(t, 1)
	listener, err := net.Listen("tcp", r.Addrs[0])
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	r.Release()
	other := &Reservation{}
	defer other.Release()
	if err := other.add(r.Addrs[0]); err == nil {
		t.Errorf("%s was reserved although a server listens there", r.Addrs[0])
	}
}
