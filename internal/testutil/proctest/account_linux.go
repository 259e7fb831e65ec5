package proctest

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// OtherAccount returns a Control function for a [net.Dialer] or [net.ListenConfig]. The function
// gives the socket to the user nobody, as if that user had opened it.
//
// A listener must turn off Multipath TCP. Otherwise the kernel has created the underlying TCP socket
// before the function runs, and that socket still belongs to root.
func OtherAccount(t testing.TB) func(network, address string, c syscall.RawConn) error {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root", "changing a socket's owner requires root privileges")
	}
	const nobody = 65534
	return func(_, _ string, c syscall.RawConn) error {
		var chownErr error
		err := c.Control(func(fd uintptr) { chownErr = syscall.Fchown(int(fd), nobody, nobody) })
		return errors.Join(err, chownErr)
	}
}
