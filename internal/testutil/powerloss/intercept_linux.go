package powerloss

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// interceptSyncs runs work on a thread of its own, and returns its error. Whenever work syncs a
// file, the thread waits while the calling goroutine runs synced with a path of that file.
func interceptSyncs(t *testing.T, work func() error, synced func(path string)) error {
	t.Helper()
	finished, finish, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("intercept syncs: %w", err)
	}
	defer func() { _ = finished.Close() }()
	listeners, result := make(chan int, 1), make(chan error, 1)
	go func() {
		defer func() { _ = finish.Close() }()
		runtime.LockOSThread() // never unlocked, so that the filter ends with this goroutine
		listener, err := filterSyncs()
		if err != nil {
			close(listeners)
			result <- err
			return
		}
		listeners <- listener
		result <- work()
	}()
	listener, ok := <-listeners
	if !ok {
		proctest.Missing(t, "seccomp", fmt.Sprint("simulating a power loss requires seccomp notifications: ", <-result))
	}
	defer func() { _ = unix.Close(listener) }()
	for {
		events := []unix.PollFd{
			{Fd: int32(listener), Events: unix.POLLIN},
			{Fd: int32(finished.Fd()), Events: unix.POLLIN},
		}
		_, err := unix.Poll(events, -1)
		switch {
		case events[0].Revents&unix.POLLIN != 0:
			err = answerSync(listener, synced)
		case events[1].Revents != 0:
			return <-result
		}
		// ENOENT means that a signal interrupted the sync, which the thread then repeats.
		if err != nil && !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("intercept syncs: %w", err)
		}
	}
}

// filterSyncs makes the current thread's syncs wait for an answer on the returned file descriptor.
// See seccomp_unotify(2).
func filterSyncs() (listener int, err error) {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("prctl: %w", err)
	}
	filter := [...]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // load the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, fmt.Errorf("seccomp: %w", errno)
	}
	return int(fd), nil
}

// A notification is the kernel's struct seccomp_notif.
type notification struct {
	id   uint64
	_    [24]byte // thread, flags, system call, architecture and instruction pointer
	args [6]uint64
}

// A response is the kernel's struct seccomp_notif_resp.
type response struct {
	id uint64
	_  [16]byte // result, error and flags; zero reports success without running the system call
}

// answerSync receives one sync, passes its file to synced, and lets the thread continue.
func answerSync(listener int, synced func(path string)) error {
	var call notification
	if err := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, &call); err != nil {
		return err
	}
	synced(fmt.Sprint("/proc/self/fd/", call.args[0]))
	return ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, &response{id: call.id})
}

func ioctl[T any](fd int, request uintptr, arg *T) error {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(unsafe.Pointer(arg)))
	if errno != 0 {
		return errno
	}
	return nil
}
