package proctest

import (
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
	"testing"
)

// Reserved ports lie below the ephemeral range of Linux and macOS, so the kernel does not assign
// them to outgoing connections or to listeners on port 0.
const (
	firstQuietPort = 10_000
	quietPorts     = 20_000
)

// QuietAddr reserves a loopback TCP address until the test ends. The address refuses connections
// until the test starts a server there, and it stays reserved while that server is down.
//
// The reservation is a UDP socket with the same port number. It excludes the callers of QuietAddr
// in every process without blocking the TCP port, and the kernel releases it if the test crashes.
func QuietAddr(t testing.TB) string {
	t.Helper()
	first := rand.IntN(quietPorts)
	for i := range quietPorts {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(firstQuietPort+(first+i)%quietPorts))
		reservation, err := net.ListenPacket("udp", addr)
		if err != nil {
			continue
		}
		if !canListen(addr) {
			_ = reservation.Close()
			continue
		}
		t.Cleanup(func() { _ = reservation.Close() })
		return addr
	}
	t.Fatalf("no loopback port from %d to %d is free", firstQuietPort, firstQuietPort+quietPorts-1)
	return ""
}

// canListen reports whether the TCP address is unused. It holds the fork lock, because a child that
// another goroutine forks would keep the listener open until it calls exec.
func canListen(addr string) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	l, err := net.Listen("tcp", addr)
	return err == nil && l.Close() == nil
}
