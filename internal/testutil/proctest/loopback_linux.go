package proctest

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// loopbackOnly marks the environment of a test process that has its own network namespace.
const loopbackOnly = "PROCTEST_LOOPBACK_ONLY"

// IsolateNetwork restarts the test process in a network namespace that has only a loopback interface,
// so that changes to the machine's interfaces do not reach the tests. Call it at the start of TestMain.
// Without root privileges, it returns nil and the process stays in the machine's network.
func IsolateNetwork() error {
	if NetworkIsIsolated() {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}

	// Unshare moves only the calling thread, and Exec makes that thread the whole process.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); errors.Is(err, unix.EPERM) {
		return nil
	} else if err != nil {
		return fmt.Errorf("create a network namespace: %w", err)
	}
	if err := enableLoopback(); err != nil {
		return fmt.Errorf("enable the loopback interface: %w", err)
	}
	return fmt.Errorf("restart %s: %w", self, unix.Exec(self, os.Args, append(os.Environ(), loopbackOnly+"=1")))
}

// NetworkIsIsolated reports whether [IsolateNetwork] has given the process its own network.
func NetworkIsIsolated() bool { return os.Getenv(loopbackOnly) != "" }

// enableLoopback brings up the loopback interface, which is down in a new namespace.
func enableLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }()
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}
