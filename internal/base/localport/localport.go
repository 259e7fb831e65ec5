// Package localport reserves loopback TCP ports for servers that start later or in another process.
//
// Listening on port 0 and closing the listener is not safe for this purpose, because the kernel may
// assign that port to an outgoing connection before the server binds it.
package localport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
)

// Reserved ports lie below the ephemeral range of Linux, macOS and Windows, so the kernel does not
// assign them to outgoing connections or to listeners on port 0.
const (
	firstPort = 10_000
	ports     = 20_000
)

// A Reservation holds loopback TCP addresses until it is released. Each address refuses connections
// until a server listens there, and it stays reserved while that server is down.
//
// An address is reserved by a UDP socket with the same port number. The socket excludes the callers
// of [Reserve] in every process without blocking the TCP port, and the kernel releases it if the
// process crashes.
type Reservation struct {
	Addrs []string // host:port

	sockets []net.PacketConn
}

// Reserve reserves n distinct addresses.
func Reserve(n int) (*Reservation, error) {
	r := &Reservation{}
	start := rand.IntN(ports)
	var refused error
	for i := 0; i < ports && len(r.Addrs) < n; i++ {
		port := firstPort + (start+i)%ports
		if err := r.add(net.JoinHostPort("127.0.0.1", strconv.Itoa(port))); err != nil {
			refused = err
		}
	}
	if len(r.Addrs) < n {
		r.Release()
		problem := fmt.Errorf("cannot reserve %d loopback ports from %d to %d; stop the programs that use them", n, firstPort, firstPort+ports-1)
		return nil, errors.Join(refused, problem)
	}
	return r, nil
}

// add reserves addr if it is unused.
func (r *Reservation) add(addr string) error {
	socket, err := net.ListenPacket("udp", addr) //nolint:noctx // binding an IP address does not block
	if err != nil {
		return fmt.Errorf("reserve a port: %w", err)
	}
	if err := checkUnused(addr); err != nil {
		_ = socket.Close() // nothing was sent
		return fmt.Errorf("reserve a port: %w", err)
	}
	r.Addrs = append(r.Addrs, addr)
	r.sockets = append(r.sockets, socket)
	return nil
}

// checkUnused returns an error if a server cannot listen on the TCP address. It holds the fork lock,
// because a child that another goroutine forks would keep the listener open until it calls exec.
func checkUnused(addr string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	listener, err := net.Listen("tcp", addr) //nolint:noctx // binding an IP address does not block
	if err != nil {
		return fmt.Errorf("probe the TCP port: %w", err)
	}
	_ = listener.Close() // nothing was accepted
	return nil
}

// Release frees the addresses. It does nothing if r is nil.
func (r *Reservation) Release() {
	if r == nil {
		return
	}
	for _, socket := range r.sockets {
		_ = socket.Close() // nothing was sent
	}
	r.sockets = nil
}
