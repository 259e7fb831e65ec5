// Package localuser identifies the operating system account at the other end of a loopback TCP
// connection. Every account can connect to a loopback port, so a server without a secret uses this
// package to admit only its owner, and a client uses it to avoid another account's server.
package localuser

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/user"
	"strconv"
	"sync"
)

// ErrOtherAccount means that the other end of a connection belongs to an account that is not trusted.
var ErrOtherAccount = errors.New("another account")

// ErrNoSocket means that the other end of a connection has been closed, or is on another machine.
var ErrNoSocket = errors.New("no process on this machine has the socket open")

const (
	rootUID = 0

	// serviceUser is the account that runs the pod in the Linux package and in the container image.
	serviceUser = "belfry"
)

// Available reports whether the system reveals the owners of sockets. Linux does, unless the kernel
// lacks sock_diag or a sandbox blocks it.
func Available() bool { return available() }

var available = sync.OnceValue(func() bool { //nolint:gochecknoglobals // a property of the system
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return false
	}
	defer l.Close() //nolint:errcheck // nothing has connected
	_, err = listenerOwner(addrPort(l.Addr()))
	return err == nil
})

// CheckClient returns nil if the client of an accepted connection runs on this machine, as this
// process's account or as root.
func CheckClient(c net.Conn) error {
	uid, err := connectionOwner(addrPort(c.RemoteAddr()), addrPort(c.LocalAddr()))
	if err != nil {
		return fmt.Errorf("cannot identify the client's account: %w", err)
	}
	if uid != os.Geteuid() && uid != rootUID {
		return fmt.Errorf("the client runs as %w (%s)", ErrOtherAccount, accountName(uid))
	}
	return nil
}

// CheckServer returns nil if the server of a dialed connection runs on this machine as this process's
// account. Root also trusts the service user, but no other account, because a server can give its
// client programs to run.
//
// It inspects the listening socket, because a connection has no owner until the server accepts it.
func CheckServer(c net.Conn) error {
	uid, err := listenerOwner(addrPort(c.RemoteAddr()))
	if err != nil {
		return fmt.Errorf("cannot identify the server's account: %w", err)
	}
	self := os.Geteuid()
	if uid != self && (self != rootUID || accountName(uid) != serviceUser) {
		return fmt.Errorf("the server runs as %w (%s)", ErrOtherAccount, accountName(uid))
	}
	return nil
}

func accountName(uid int) string {
	account, err := user.LookupId(strconv.Itoa(uid))
	if err != nil {
		return "user ID " + strconv.Itoa(uid)
	}
	return account.Username
}

// addrPort returns the zero value, which matches no socket, unless addr is a TCP address.
func addrPort(addr net.Addr) netip.AddrPort {
	tcp, _ := addr.(*net.TCPAddr)
	full := tcp.AddrPort()
	return netip.AddrPortFrom(full.Addr().Unmap(), full.Port())
}
