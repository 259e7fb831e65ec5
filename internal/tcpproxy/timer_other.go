//go:build !linux

package tcpproxy

import "time"

// A preciseTimer sleeps as precisely as the Go runtime can on this platform.
type preciseTimer struct{}

func newPreciseTimer() (*preciseTimer, error) { return &preciseTimer{}, nil }

func (*preciseTimer) sleep(d time.Duration) error {
	time.Sleep(d)
	return nil
}

func (*preciseTimer) close() {}
