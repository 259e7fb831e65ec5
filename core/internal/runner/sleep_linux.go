package runner

import (
	"syscall"
	"time"
)

// sleepExactly blocks the current thread for d, with a precision of about 0.1 ms.
func sleepExactly(d time.Duration) {
	ts := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&ts, nil) // the caller rechecks the clock after an interrupted sleep
}
