//go:build !linux

package runner

import "time"

// sleepExactly does nothing on this platform. The caller falls back to a timer.
func sleepExactly(time.Duration) {}
